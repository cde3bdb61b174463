/**
 * What each front end calls decant's options and settings, for use in remedies.
 */
import {
  advise,
  option,
  orUnderCdi,
  override,
  PARSER_OPTION,
  shared,
  type Choice,
  type Remedy,
} from "../formats/remedy.ts";

/** Where the cluster's settings are edited. A CDI object's `spec.config` replaces all of CDIConfig, and undoes edits there. */
export const IN_SETTINGS = "in CDIConfig (or in the CDI object's spec.config, if it has one)";

/** CDI's operator always overwrites CDIConfig. */
export function clusterSetting(field: string): Choice {
  return { pod: `${field} ${IN_SETTINGS}`, underCdi: `${field} in the CDI object's spec.config` };
}

const UNWRITTEN_IS_ZERO = "the annotation decant.dev/unwritten-is-zero=true on the StorageClass";

/** What each audience calls a setting, if it has one. */
export const OPTION = {
  ...PARSER_OPTION,
  allDisks: { command: "--all-disks", library: "convertAllDisks()" },
  architecture: shared("--architecture", "architecture"),
  assumeZero: option("--assume-zero", "assumeZero"),
  cacert: option("--cacert", "cacert", { pod: "certConfigMap", job: "IMPORTER_CERT_DIR" }),
  cert: shared("--cert", "cert"),
  certAndKey: { command: "--cert and --key", job: "--cert and --key", library: "the options cert and key" },
  checksum: option("--checksum", "checksum", { job: "IMPORTER_CHECKSUM" }),
  checksumFile: shared("--checksum", "checksumFile"),
  compress: option("-c", "compression"),
  compressionLevel: option("--compression-level", "compressionLevel"),
  configuration: shared("--configuration", "configuration"),
  connections: shared("--connections", "connections"),
  digest: shared("--digest", "digest"),
  direct: option("--direct", "direct"),
  directSource: option("-T", "directSource"),
  followDir: shared("--follow-dir", "followDir"),
  force: shared("--force", "force"),
  limitWriteRate: option("-r", "limitWriteRate"),
  fileOrder: shared("--file-order", "fileOrder"),
  forceShare: { ...shared("--force-share", "forceShare"), upload: "--force-share" },
  headers: shared("--header-file", "headers"),
  ifChanged: option("--if-changed", "ifChanged"),
  ignoreExcess: option("--ignore-excess", "ignoreExcess"),
  insecure: option("--insecure", "insecure", { job: "INSECURE_TLS=true" }),
  insecureRegistry: option("--insecure", "insecure", {
    ...clusterSetting("insecureRegistries"),
    job: "INSECURE_TLS=true",
  }),
  join: shared("--join", "join"),
  key: shared("--key", "key"),
  limitRate: shared("--limit-rate", "limitRate"),
  netrcFile: shared("--netrc-file", "netrcFile"),
  outageTimeout: shared("--outage-timeout", "outageTimeout"),
  region: shared("--region", "region"),
  service: shared("--source", "service"),
  threads: option("--threads", "threads"),
  noFlush: option("--no-flush", "flush: false"),
  noHint: shared("-o extent_size_hint=0", "extentSizeHint: 0"),
  noJoin: shared("--no-join", "join: false"),
  noUnwrap: shared("--no-unwrap", "unwrap: false"),
  overlay: shared("--overlay", "overlays"),
  preallocate: option("--preallocate", "preallocate"),
  qcow2: option("-O qcow2", 'outputFormat: "qcow2"'),
  raw: option("-O raw", 'outputFormat: "raw"'),
  reflink: option("--reflink", "reflink"),
  resume: shared("--resume", "resume"),
  scratch: option("--scratch", "scratch"),
  secondFormat: option("-F", "secondFormat"),
  size: option("--size", "size", { job: "IMPORTER_IMAGE_SIZE or --size" }),
  snapshot: option("--snapshot", "snapshot", { pod: "one final checkpoint", job: "IMPORTER_CURRENT_CHECKPOINT" }),
  stallTimeout: option("--stall-timeout", "stallTimeout", {
    cluster: "the annotation decant.dev/stall-timeout",
    job: "DECANT_STALL_SECONDS",
  }),
  strict: override("strict"),
  thumbprint: option("--thumbprint", "thumbprint", {
    pod: "the source's field thumbprint",
    job: "IMPORTER_THUMBPRINT",
  }),
  unwrittenIsZero: option("--unwritten-is-zero", "unwrittenIsZero", {
    cluster: UNWRITTEN_IS_ZERO,
    job: "DECANT_UNWRITTEN_IS_ZERO=true",
    upload: UNWRITTEN_IS_ZERO,
  }),
  verify: shared("--verify", "verify"),
} as const satisfies Readonly<Record<string, Choice>>;

/** @param codes separated by commas */
export function howToAccept(codes: string): Remedy {
  const annotation = `set the annotation decant.dev/accept=${codes}`;
  const how: Choice = {
    command: `pass --accept ${codes}`,
    library: `set the option accept to "${codes}"`,
    job: `pass --accept ${codes} or set DECANT_ACCEPT=${codes}`,
    cluster: annotation,
    upload: `use decant upload --accept ${codes}, send the header x-decant-accept: ${codes}, or ${annotation}`,
  };
  return orUnderCdi(
    advise`Only if you are sure that you want it as it is, ${how}.`,
    "Correct the image, since CDI's controller has no setting to accept it.",
  );
}

/** The option that limited the reads. The command's -r sets both limits, and excludes --limit-rate. */
export function readLimitOption({ limitWriteRate }: { readonly limitWriteRate?: number | undefined }): Remedy {
  return limitWriteRate === undefined ? OPTION.limitRate : option("-r", "limitRate");
}

/** For a remedy that needs a controller. @param instead what a Job's author can do */
export function orInJob(remedy: Remedy, instead: Remedy): Remedy {
  return { local: remedy, pod: remedy, job: instead };
}

/** Where a Job gives the credentials that a DataVolume has in `secretRef`. */
export const JOB_CREDENTIALS = "IMPORTER_ACCESS_KEY_ID and IMPORTER_SECRET_KEY";

export const MEMBER_SELECTS = advise`, which ${OPTION.member} selects`;

export const KEEP_THIN = orUnderCdi(
  advise` If unwritten blocks always stay zero on this storage, as in a thin pool with zeroing on, ${OPTION.unwrittenIsZero} keeps new volumes thin.`,
  "",
);
