/**
 * The builds and downloads that the runner makes before the tests start, since tests cannot reach a package registry.
 */
import { readFileSync } from "node:fs";
import { clientProgram } from "../cluster/programs.ts";
import { requireGuest } from "../slow/guest/fetch-guest.ts";
import { fetchRealImages } from "../support/builders/debian-packages.ts";
import { requireImageBase } from "../support/process/decant-image.ts";
import { decantTarball } from "../support/process/decant-tarball.ts";
import { requireDissect } from "../support/process/python-readers.ts";
import { goProgram, goProgramsNamedIn } from "../support/servers/go-programs.ts";
import { buildImageServer } from "../support/servers/image-server.ts";
import { requireImageio } from "../support/servers/ovirt-imageio.ts";
import { hostTools } from "../package/host-tools.ts";

/** The builds and downloads that a test file needs, by name. All are cached. */
export function fixturesOf(file: string): [name: string, prepare: () => unknown][] {
  const source = readFileSync(file, "utf8");
  const fixtures: ReturnType<typeof fixturesOf> = goProgramsNamedIn(source).map((name) => [
    name,
    () => goProgram(name),
  ]);
  if (source.includes("buildImageServer(")) fixtures.push(["image-server", buildImageServer]);
  if (source.includes("fetchRealImages(")) fixtures.push(["sample images from Debian", fetchRealImages]);
  if (source.includes("requireDissect(")) fixtures.push(["dissect.hypervisor", requireDissect]);
  if (source.includes("requireImageio(")) fixtures.push(["ovirt-imageio", requireImageio]);
  for (const name of ["kubectl", "aws"] as const)
    if (source.includes(`clientProgram("${name}")`)) fixtures.push([name, () => clientProgram(name)]);
  if (source.includes("hostTools(")) fixtures.push(["Jest, Yarn and pnpm", hostTools]);
  if (source.includes("requireGuest(")) fixtures.push(["the guest's kernel and servers", requireGuest]);
  if (/^test\/(?:image|cluster\/e2e|virtctl)\//.test(file)) {
    fixtures.push(["the container image", async () => (await requireImageBase()) || (await decantTarball())]);
  }
  return fixtures;
}
