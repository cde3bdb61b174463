/**
 * VMware's simulator for the benchmark. nginx stands in for the ESXi host, so decant and its peer download the same file from
 * the same server.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";
import type { Authority } from "../test/support/servers/certificates.ts";
import { goProgram } from "../test/support/servers/go-programs.ts";
import { PASSWORD, withVsphere } from "../test/support/servers/vsphere.ts";

/** The image that is exported. */
const EXPORTED = "optimized.vmdk";

/** For nginx: a lease's URL leads to the file. Adding an empty body takes its length away, as a real export has none. */
export const EXPORT_DIRECTIVES = String.raw`
  location /nfc/ { rewrite /([^/]*)\.export$ /$1 break; add_after_body /.empty; addition_types *; }
  location = /.empty { internal; return 200 ""; }`;

export const VSPHERE_LOGIN = { GOVC_USERNAME: "admin", GOVC_PASSWORD: PASSWORD };

/** Runs `use` with the VM's vi:// URL. @param folder of the images @param nginx serves it over TLS */
export async function withExportedVm<T>(
  folder: string,
  nginx: { readonly origin: string; readonly authority: Authority },
  use: (url: string) => Promise<T>,
): Promise<T> {
  const simulator = await goProgram("vsphere-simulator");
  if (simulator.skip !== false) throw new Error(simulator.skip);
  const info = execFileSync("qemu-img", ["info", "--output=json", path.join(folder, EXPORTED)], { encoding: "utf8" });
  const capacity = (JSON.parse(info) as { "virtual-size": number })["virtual-size"];
  const vms = [{ name: "vm", disks: [{ file: EXPORTED, content: capacity }] }];
  const config = { kind: "ESXi", vms, hostOrigin: nginx.origin, authority: nginx.authority } as const;
  return await withVsphere(simulator.path, config, ({ host }) => use(`vi://${host}/vm`));
}
