/**
 * What to do instead of an option or command that people know from qemu-img, curl or wget.
 */

const ADVICE: readonly (readonly [options: string, advice: string])[] = [
  ["-C", "Use --reflink for qemu-img's copy offloading, or --resume to continue a download."],
  [
    "--target-is-zero",
    "Omit it. If the device's unwritten blocks always stay zero, --unwritten-is-zero keeps it thin.",
  ],
  ["-B -b -F", "decant does not write backing files; use qemu-img for that."],
  ["-l --snapshot", "decant reads only an image's current state; qemu-img convert -l extracts a snapshot."],
  ["--image-opts --object --salvage", "Use qemu-img for that."],
  ["--backing-chain", "Use --follow."],
  ["-k --no-check-certificate", "Use --insecure, or --cacert to trust the server's CA."],
  ["-H --header", "Put the header in a file and use --header-file, which keeps tokens out of the process list."],
  ["-u --user --password", "Put the credentials in ~/.netrc, or in a file for --netrc-file."],
  ["-L --location", "Omit it: redirects are always followed."],
  ["-x --proxy", "Set https_proxy or http_proxy in the environment."],
];

/** @param option without its value */
export function adviceFor(option: string): string | undefined {
  return ADVICE.find(([options]) => options.split(" ").includes(option))?.[1];
}

const COMMAND_ADVICE: typeof ADVICE = [
  ["resize", "decant convert --size 20Gi IMAGE DISK writes a larger copy; qemu-img resize works in place."],
  ["create", "Use decant convert blank:20Gi DISK, with -O qcow2 for a qcow2."],
  ["check", "decant convert --strict IMAGE null: decodes all data; qemu-img check also checks refcounts, and repairs."],
  ["measure", "decant convert IMAGE null: counts the bytes that it would write."],
  ["commit rebase", "decant convert --follow IMAGE DISK flattens a chain; only qemu-img changes an image in place."],
  ["amend bitmap dd snapshot", "Use qemu-img for that."],
];

export function adviceForCommand(name: string): string | undefined {
  return COMMAND_ADVICE.find(([names]) => names.split(" ").includes(name))?.[1];
}
