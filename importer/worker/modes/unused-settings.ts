/**
 * Finds the settings of a standalone worker that have no effect. A person typed them, and a misspelt checksum would
 * otherwise give an unchecked disk in silence. Values are never shown, since they may be secrets.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { wordRemedy } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { EXTRA_HEADER_PREFIX, malformedSettings, unpacksArchive } from "../../contract/config.ts";
import { SERVICE_LINK } from "../../contract/validate-config.ts";
import { settings, type SettingName } from "../../contract/settings.ts";
import type { Volume } from "../../contract/target-size.ts";
import { readOwnCertificates } from "../../network/tls-trust.ts";
import { ownCertificates } from "../source/connection.ts";
import type { ImportRequest } from "../request.ts";
import type { Worker } from "../worker.ts";

type Run = ImportRequest & { readonly volume: Volume["kind"] };
type Rule = readonly [names: readonly SettingName[], needs: string, applies: (run: Run) => boolean];

/** Variables of the launcher, of every command, and of the tests' network guard. */
const OTHER_VARIABLES = /^DECANT_(?:SIGHUP_IGNORED$|DECODERS$|TEST_)/;

const from =
  (...kinds: readonly string[]) =>
  ({ source }: Run): boolean =>
    kinds.includes(source);
const hasServer = from("http", "s3", "gcs", "registry", "imageio", "vddk", "nbd");
const verifiesServer = (run: Run): boolean => hasServer(run) && run.options.insecure !== true;
const takesLogin = from("http", "s3", "registry", "imageio", "vddk");

const RULES: readonly Rule[] = [
  [["DECANT_CONTROLLER", "DECANT_RESTART_ERRORS", "DECANT_NO_SCRATCH_REASON"], "a controller", () => false],
  [
    ["DECANT_STATE_DIR"],
    `${wordRemedy(OPTION.resume, "job")} and a block volume`,
    (run) => run.options.resume === true && run.volume === "block",
  ],
  [["IMPORTER_ENDPOINT", "IMPORTER_CHECKSUM"], "an IMPORTER_SOURCE other than none", (run) => run.source !== "none"],
  [["DECANT_FORMAT", "DECANT_MEMBER"], "a disk image", (run) => run.source !== "none" && !unpacksArchive(run)],
  [["PREALLOCATION"], "a disk", (run) => !run.preallocation || !unpacksArchive(run)],
  [
    ["IMPORTER_IMAGE_SIZE"],
    "a disk on a filesystem volume",
    (run) => run.source === "none" || (run.volume === "filesystem" && !unpacksArchive(run)),
  ],
  [
    ["FILESYSTEM_OVERHEAD"],
    "IMPORTER_IMAGE_SIZE and a filesystem volume",
    (run) =>
      run.filesystemOverhead === 0 ||
      (run.volume === "filesystem" && (run.source === "none" || run.imageSize !== undefined)),
  ],
  [["DECANT_UNWRITTEN_IS_ZERO"], "a block volume", (run) => run.volume === "block"],
  [["IMPORTER_ACCESS_KEY_ID", "IMPORTER_SECRET_KEY", "DECANT_SECRET_DIR"], "a source that takes a login", takesLogin],
  [["IMPORTER_ACCESS_KEY_ID"], "IMPORTER_SECRET_KEY", (run) => run.secretKey !== undefined],
  [
    ["IMPORTER_SECRET_KEY"],
    "IMPORTER_ACCESS_KEY_ID",
    (run) => run.accessKey !== undefined || run.source === "registry",
  ],
  [
    ["IMPORTER_ACCESS_KEY_ID", "IMPORTER_SECRET_KEY"],
    "DECANT_SECRET_DIR to be unset",
    (run) => run.secretDir === undefined,
  ],
  [["IMPORTER_CERT_DIR"], "a server whose certificate is verified", verifiesServer],
  [
    ["IMPORTER_CERT_DIR"],
    "certificates in PEM or DER format",
    (run) => readOwnCertificates(ownCertificates(run)).certificates.length > 0,
  ],
  [["IMPORTER_EXTRA_HEADER_<n>"], "a plain HTTP source", from("http")],
  [["IMPORTER_SESSION_TOKEN"], "an S3 source", from("s3")],
  [
    [
      "IMPORTER_REGISTRY_IMAGE_ARCHITECTURE",
      "DECANT_LAYER",
      "IMPORTER_REGISTRY_IMAGE_LAYER_MATCH_ANNOTATIONS",
      "IMPORTER_IMAGE_ROOT_DIR",
    ],
    "a container image",
    from("registry"),
  ],
  [["IMPORTER_ENV_FILE"], "IMPORTER_IMAGE_ROOT_DIR", (run) => run.imageRoot !== undefined],
  [["IMPORTER_DISK_ID"], "an oVirt source", from("imageio")],
  [
    ["IMPORTER_UUID", "IMPORTER_BACKING_FILE", "IMPORTER_THUMBPRINT", "DECANT_NBDKIT_SOCKET"],
    "a VMware source",
    from("vddk"),
  ],
  [
    ["IMPORTER_CURRENT_CHECKPOINT", "IMPORTER_PREVIOUS_CHECKPOINT", "IMPORTER_FINAL_CHECKPOINT"],
    "a VMware or oVirt source",
    from("vddk", "imageio"),
  ],
  [
    ["IMPORTER_VDDK_NBD_CONNECTION"],
    "a VMware source with an https:// URL",
    (run) => run.source === "vddk" && !/^vi:/i.test(run.endpoint),
  ],
  [["DECANT_NBDKIT_SOCKET"], "IMPORTER_VDDK_NBD_CONNECTION to be unset", (run) => run.nbdConnection === undefined],
  [
    ["DECANT_NBD_CERT_DIR"],
    "an nbds:// URI in IMPORTER_VDDK_NBD_CONNECTION",
    (run) => /^nbds:/i.test(run.nbdConnection ?? ""),
  ],
  [["DECANT_LAST_STAGE"], "IMPORTER_PREVIOUS_CHECKPOINT", (run) => run.checkpoint.previous !== undefined],
];

export function unusedSettings({ env, args }: Worker, run: Run): string[] {
  const givenAs = args?.givenAs ?? new Map<string, string>();
  const malformed = malformedSettings(env).filter((name) => !givenAs.has(name));
  const reasonFor = (name: string): string | undefined => {
    const setting = name.startsWith(EXTRA_HEADER_PREFIX) ? `${EXTRA_HEADER_PREFIX}<n>` : name;
    if (!Object.hasOwn(settings, setting)) return isMeantForUs(name) ? "decant has no such setting" : undefined;
    if (malformed.includes(name)) return `its value is malformed (${settings[setting as SettingName].meaning})`;
    const [, needs] = RULES.find(([names, , applies]) => names.some((one) => one === setting) && !applies(run)) ?? [];
    return needs && `it needs ${needs}`;
  };
  const given = new Set([...Object.keys(env).filter((name) => env[name]), ...givenAs.keys()]);
  return [...given].flatMap((name) => {
    const reason = reasonFor(name);
    return reason === undefined ? [] : `the setting ${quoted(givenAs.get(name) ?? name)} has no effect: ${reason}`;
  });
}

function isMeantForUs(name: string): boolean {
  return /^(?:IMPORTER|DECANT)_/i.test(name) && !SERVICE_LINK.test(name) && !OTHER_VARIABLES.test(name);
}
