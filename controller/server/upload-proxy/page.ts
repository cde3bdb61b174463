/**
 * The upload page: one static document, whose Content-Security-Policy allows its own inline script and style and
 * nothing from elsewhere.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { createRequire } from "node:module";
import type { OutgoingHttpHeaders } from "node:http";
import { pageScript } from "./page-script.ts";

const STYLE = `
:root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; accent-color: light-dark(#1d5fbf, #7db1ff); }
body { max-width: 36rem; margin: 3rem auto; padding: 0 1rem; overflow-wrap: anywhere; }
h1 { font-size: 1.4rem; }
label { display: block; margin: 1rem 0; }
#drop { padding: 2.5rem 1rem; border: 2px dashed GrayText; border-radius: 0.5rem; text-align: center; cursor: pointer; }
#drop:has(:disabled) { opacity: 0.5; cursor: default; }
#drop:focus-within { outline: 2px solid; outline-offset: 2px; }
#file { position: absolute; width: 1px; opacity: 0; }
#checksum, progress { box-sizing: border-box; width: 100%; }
#checksum, button { font: inherit; padding: 0.25rem 0.75rem; }
progress { height: 1.5rem; }
#status[data-state="failed"] { color: light-dark(#b3261e, #ff9c94); }
#status[data-state="warned"] { color: light-dark(#8a5300, #ffc56e); font-weight: 600; }
#status[data-state="done"] { color: light-dark(#17692f, #7fd896); font-weight: 600; }
`;

const BODY = `
<h1>Upload to <span id="target">a PVC</span></h1>
<label>Checksum of the file (optional)
<input id="checksum" placeholder="sha256:…" maxlength="200" spellcheck="false" autocomplete="off"></label>
<label id="drop">Drop an image here, or click to choose one <input id="file" type="file"></label>
<p id="name"></p>
<progress id="progress" max="1" value="0" aria-label="Upload progress" hidden></progress>
<p id="status" role="status"></p>
<button id="resume" hidden>Try again</button>
<noscript>This page needs JavaScript.</noscript>
`;

export function uploadPage(): { readonly html: string; readonly headers: OutgoingHttpHeaders } {
  const library = fs.readFileSync(createRequire(import.meta.url).resolve("tus-js-client/dist/tus.min.js"), "utf8");
  const script = `${library.replace(/^\/\/# sourceMappingURL=.*/m, "")}\n;(${pageScript.toString()})(window);`;
  const hash = (text: string): string => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
  const policy = `default-src 'none'; script-src ${hash(script)}; style-src ${hash(STYLE)}; connect-src 'self'; base-uri 'none'; frame-ancestors 'none'`;
  return {
    html: `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>decant upload</title><style>${STYLE}</style>${BODY}<script>${script}</script></html>`,
    headers: { "content-type": "text/html; charset=utf-8", "content-security-policy": policy },
  };
}
