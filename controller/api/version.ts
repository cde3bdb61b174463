/** The release's version. package.json is the only place that states it. */
import manifest from "../../package.json" with { type: "json" };

export const VERSION: string = manifest.version;

/** A number that grows with each release: 1.2.3 gives 1002003. A prerelease has the number of its release. */
export function versionNumber(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split(/\D/, 3).map(Number);
  return (major * 1000 + minor) * 1000 + patch;
}
