/**
 * The upload page's script. The page embeds the function's source, so it may use only its argument and web globals.
 */
import type { DetailedError, Upload } from "tus-js-client";
import type { ShownWarning } from "../../../importer/contract/disk-warnings.ts";

// The parts of the DOM that the script uses. They are declared here because TypeScript's own DOM library would apply to
// the whole project.
interface PageEvent {
  readonly dataTransfer?: { readonly files: ArrayLike<File> };
  preventDefault(): void;
}

interface PageTarget {
  addEventListener(name: string, listener: (event: PageEvent) => void): void;
}

interface PageElement extends PageTarget {
  textContent: string;
  value: string;
  hidden: boolean;
  disabled: boolean;
  readonly files: ArrayLike<File>;
  readonly dataset: { state: string };
}

interface PageWindow extends PageTarget {
  readonly tus: { readonly Upload: typeof Upload };
  readonly location: { readonly hash: string; readonly href: string; readonly pathname: string };
  readonly history: { replaceState(state: null, title: string, url: string): void };
  readonly document: { getElementById(id: string): PageElement };
}

export function pageScript(window: PageWindow): void {
  const element = (id: string): PageElement => window.document.getElementById(id);
  const endpoint = new URL("v1beta1/tus/", window.location.href).href;
  const needsLink = "Run decant upload --link for a new one, and open it in this tab.";
  const mib = 1024 * 1024;
  let token = "";
  let chosen: File | undefined;
  let isBusy = false;

  function show(state: "ready" | "busy" | "failed" | "done" | "warned", text: string): void {
    isBusy = state === "busy";
    element("status").dataset.state = state;
    element("status").textContent = text;
    element("file").disabled = element("checksum").disabled =
      isBusy || state === "done" || state === "warned" || token === "";
    element("progress").hidden = state === "ready" || state === "failed";
    element("resume").hidden = state !== "failed" || chosen === undefined;
  }

  function readLink(): void {
    const given = window.location.hash.slice(1);
    // Keeps the token out of the history and off shared screens.
    window.history.replaceState(null, "", window.location.pathname);
    let target: string;
    try {
      const payload = atob((given.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"));
      const { namespace, name } = JSON.parse(payload) as { namespace: string; name: string };
      target = `${namespace}/${name}`;
    } catch {
      if (!isBusy) show("failed", `This link has no upload token. ${needsLink}`);
      return;
    }
    // A file that was chosen for one PVC must not go to another.
    if (target !== element("target").textContent) {
      if (isBusy) return;
      chosen = undefined;
      element("name").textContent = "";
    }
    token = given;
    element("target").textContent = target;
    if (!isBusy) show("ready", "");
    start(chosen);
  }

  /** The same file gets the same ID, so an upload resumes after a reload too. */
  async function uploadId(file: File, checksum: string): Promise<string> {
    const facts = JSON.stringify([file.name, file.size, file.lastModified, checksum]);
    const sample = await new Blob([facts, file.slice(0, mib), file.slice(-mib)]).arrayBuffer();
    const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", sample));
    return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
  }

  function start(file: File | undefined): void {
    if (file === undefined || element("file").disabled) return;
    chosen = file;
    element("name").textContent = file.name;
    element("progress").value = "0";
    element("file").value = "";
    show("busy", "Connecting…");
    send(file).then(
      (warnings) =>
        warnings === ""
          ? show("done", "Upload complete.")
          : show("warned", `Upload complete, but with warnings: ${warnings}`),
      (error: unknown) => show("failed", explain(error as DetailedError)),
    );
  }

  function explain({ originalResponse: response, originalRequest: request, message }: DetailedError): string {
    if (response?.getStatus() === 401) return `The link has expired. ${needsLink} The upload then resumes.`;
    if (response) return response.getBody() || `The server answered with status ${response.getStatus()}.`;
    return request ? "The server cannot be reached, or the file cannot be read." : message;
  }

  /** @returns the worker's warnings */
  async function send(file: File): Promise<string> {
    const checksum = element("checksum").value.trim();
    const id = await uploadId(file, checksum);
    const size = (bytes: number): string => `${(bytes / mib).toFixed(1)} MiB`;
    await new Promise<unknown>((resolve, reject) => {
      let hasSent = false;
      /**
       * The worker's error message, if the upload failed but the response that said so was lost. It is fetched
       * afterwards.
       */
      let lostCause: string | undefined;
      const upload = new window.tus.Upload(file, {
        // A browser reads no response while it is sending. So the first request is short, and a refused image is
        // reported early.
        chunkSize: 4 * mib,
        // Send the rest in one request. The token is checked only when a request starts, so it may then expire during
        // the upload.
        onChunkComplete: () => void (upload.options.chunkSize = Infinity),
        endpoint,
        uploadUrl: endpoint + id,
        metadata: checksum === "" ? { id } : { id, checksum },
        storeFingerprintForResuming: false,
        retryDelays: [500, 1000, 2000, ...Array.from({ length: 20 }, () => 3000)],
        onBeforeRequest: (request) => request.setHeader("authorization", `Bearer ${token}`),
        async onAfterResponse(request, response) {
          if (request.getMethod() !== "HEAD") return;
          // Throw, so that tus-js-client retries. It would treat a failed HEAD as a lost upload and restart from the
          // first byte.
          if (response.getStatus() >= 500) throw new Error("unavailable");
          if (response.getStatus() !== 404 || !hasSent) return;
          const probe = await call("PATCH", id);
          if (probe.headers.has("x-decant-error")) lostCause = await probe.text();
          if (lostCause !== undefined) throw new Error(lostCause);
        },
        onShouldRetry({ originalRequest: request, originalResponse: response }) {
          if (lostCause !== undefined) return false;
          const status = response?.getStatus() ?? 503;
          const isStale = request.getMethod() === "PATCH" && [404, 408, 409].includes(status);
          if (response?.getHeader("x-decant-error") || (status < 500 && !isStale)) return false;
          show("busy", `Interrupted; retrying. ${response?.getBody() ?? ""}`);
          return true;
        },
        onProgress(sent) {
          hasSent = true;
          element("progress").value = String(sent / file.size);
          show("busy", sent < file.size ? `${size(sent)} of ${size(file.size)}` : "Finishing…");
        },
        onSuccess: resolve,
        onError: (error) => reject(lostCause === undefined ? error : new Error(lostCause)),
      });
      upload.start();
    });
    // If the request fails, the DataVolume still has the warnings.
    const warnings = (await call("GET", id)
      .then((response) => response.json())
      .catch(() => [])) as readonly ShownWarning[];
    // The DELETE lets the worker exit at once. If it fails, the worker exits by itself a little later.
    call("DELETE", id).catch(() => undefined);
    return warnings.map(({ code, message }) => `${message} [${code}]`).join("; ");
  }

  async function call(method: string, id: string): Promise<Response> {
    return await fetch(endpoint + id, {
      method,
      headers: { authorization: `Bearer ${token}`, "tus-resumable": "1.0.0" },
    });
  }

  window.addEventListener("hashchange", readLink);
  window.addEventListener("beforeunload", (event) => void (isBusy && event.preventDefault()));
  window.addEventListener("dragover", (event) => event.preventDefault());
  window.addEventListener("drop", (event) => {
    event.preventDefault();
    start(event.dataTransfer?.files[0]);
  });
  element("file").addEventListener("change", () => start(element("file").files[0]));
  element("resume").addEventListener("click", () => start(chosen));
  readLink();
}
