/**
 * Every variable that the worker reads, with its meaning and default. The table in docs/worker.md mirrors them. A row
 * only declares a variable: shared-options.ts or config.ts must parse it.
 */

interface Setting {
  readonly meaning: string;
  /** The behaviour if the variable is unset. */
  readonly default: string;
}

export const settings = {
  IMPORTER_SOURCE: { meaning: "http, s3, gcs, registry, imageio, vddk or none (a blank disk)", default: "refused" },
  IMPORTER_ENDPOINT: { meaning: "URL or image reference", default: "required, except for a blank disk" },
  IMPORTER_CONTENTTYPE: {
    meaning: "kubevirt (a disk) or archive (a tar that is unpacked)",
    default: "a disk over http, s3, gcs, vddk",
  },
  IMPORTER_IMAGE_SIZE: {
    meaning: "size of the disk as a Kubernetes quantity; malformed: exit 1",
    default: "the image's size",
  },
  OWNER_UID: { meaning: "label of the progress metric", default: "no progress metric" },
  FILESYSTEM_OVERHEAD: {
    meaning: "fraction of the volume reserved for filesystem overhead, e.g. 0.06",
    default: "0, also if malformed",
  },
  INSECURE_TLS: { meaning: "skip TLS certificate verification", default: "false, also if malformed" },
  PREALLOCATION: { meaning: "preallocate the whole disk: true or false; malformed: exit 1", default: "exit 1" },
  CACHE_MODE: {
    meaning: "TRYNONE: bypass the page cache where the target allows it",
    default: "through the page cache, bounded",
  },
  IMPORTER_ACCESS_KEY_ID: { meaning: "user name or access key", default: "none" },
  IMPORTER_SECRET_KEY: { meaning: "password or secret key", default: "none" },
  IMPORTER_SESSION_TOKEN: { meaning: "s3: session token of the access key", default: "none" },
  GOOGLE_APPLICATION_CREDENTIALS: {
    meaning: "path of a service account's JSON key",
    default: "the node's identity if allowed, else anonymous",
  },
  IMPORTER_CERT_DIR: { meaning: "file or directory of additional CA certificates", default: "none" },
  IMPORTER_PROXY_CERT_DIR: {
    meaning: "directory of CA certificates for proxies and servers",
    default: "/proxycerts/",
  },
  http_proxy: { meaning: "proxy for http; HTTP_PROXY takes precedence", default: "none" },
  https_proxy: { meaning: "proxy for https; HTTPS_PROXY takes precedence", default: "none" },
  no_proxy: { meaning: "hosts that are reached without a proxy; NO_PROXY takes precedence", default: "none" },
  "IMPORTER_EXTRA_HEADER_<n>": { meaning: "an HTTP header, as Name: value", default: "none" },
  IMPORTER_CHECKSUM: {
    meaning: "md5, sha1, sha256 or sha512 of the image as it is stored, as algorithm:hex",
    default: "not checked",
  },
  IMPORTER_REGISTRY_IMAGE_ARCHITECTURE: {
    meaning: "architecture of the container image, e.g. arm64",
    default: "the worker's own",
  },
  IMPORTER_REGISTRY_IMAGE_LAYER_MATCH_ANNOTATIONS: {
    meaning: "CDI's name for DECANT_LAYER; {} selects nothing",
    default: "none",
  },
  IMPORTER_PULL_METHOD: {
    meaning: "node: the image is mounted, or served by a container of the same pod",
    default: "pulled by the worker",
  },
  IMPORTER_IMAGE_ROOT_DIR: { meaning: "registry: where the container image is mounted", default: "not mounted" },
  IMPORTER_ENV_FILE: { meaning: "file with the mounted image's environment, for labels", default: "no labels" },
  IMPORTER_READY_FILE: { meaning: "file to wait for; it contains the disk's file name", default: "no waiting" },
  IMPORTER_DONE_FILE: { meaning: "file to create when done", default: "none" },
  IMPORTER_DISK_ID: { meaning: "imageio: the disk ID", default: "none" },
  IMPORTER_UUID: { meaning: "vddk: the virtual machine's UUID", default: "none" },
  IMPORTER_BACKING_FILE: { meaning: "vddk: path of the disk", default: "none" },
  IMPORTER_THUMBPRINT: { meaning: "vddk: thumbprint of the server's certificate", default: "none" },
  IMPORTER_VDDK_NBD_CONNECTION: { meaning: "vddk: the nbd:// or nbds:// URI of the disk's export", default: "none" },
  IMPORTER_CURRENT_CHECKPOINT: { meaning: "vddk, imageio: the snapshot to copy", default: "none" },
  IMPORTER_PREVIOUS_CHECKPOINT: {
    meaning: "vddk, imageio: the snapshot or change ID that the volume holds; only changes are copied",
    default: "the whole disk is copied",
  },
  IMPORTER_FINAL_CHECKPOINT: { meaning: "true: no stage follows", default: "false" },
  DECANT_CONTROLLER: {
    meaning: "1: run by decant's controller; terminal errors exit with 0",
    default: "any controller",
  },
  DECANT_RESTART_ERRORS: {
    meaning: "1: terminal errors exit with a failure even under decant's controller",
    default: "off",
  },
  DECANT_ALLOW_NODE_IDENTITY: {
    meaning: "1: s3 and gcs may use the node's cloud identity",
    default: "only s3, under CDI or with --standalone",
  },
  DECANT_SECRET_DIR: { meaning: "a mounted Secret with the credentials", default: "none" },
  DECANT_FORMAT: { meaning: "the disk format, named as for --format", default: "detected" },
  DECANT_MEMBER: { meaning: "the archive member or container image file that holds the disk", default: "detected" },
  DECANT_STRICT: { meaning: "true: refuse a disk with warnings, as --strict does", default: "false" },
  DECANT_ACCEPT: { meaning: "the codes of refusals to accept, separated by commas, as for --accept", default: "none" },
  DECANT_OVERLAYS: { meaning: "paths of qcow2 overlays, relative to the endpoint, oldest first", default: "none" },
  DECANT_LAYER: { meaning: "registry: the annotations of a VM artifact's layer, as a JSON object", default: "none" },
  DECANT_STALL_SECONDS: {
    meaning: "seconds without data before reconnecting",
    default: "60",
  },
  DECANT_OUTAGE_SECONDS: {
    meaning: "seconds to keep retrying an unavailable server; if set, at the start too",
    default: "300",
  },
  DECANT_CONNECTIONS: {
    meaning: "the most connections of a download; 1 turns parallel downloads off",
    default: "17",
  },
  DECANT_LIMIT_RATE: { meaning: "the most bytes per second to read, such as 50M", default: "no limit" },
  DECANT_MAX_RATE: { meaning: "the same, and DECANT_LIMIT_RATE cannot exceed it", default: "no limit" },
  DECANT_TLS_PROFILE: {
    meaning: "a tlsSecurityProfile as JSON, for the worker's servers",
    default: "Intermediate",
  },
  DECANT_STATE_DIR: {
    meaning: "directory for a block volume's checkpoint, or the copy of --resume",
    default: "no resume on a block volume",
  },
  DECANT_NO_SCRATCH_REASON: {
    meaning: "under decant's controller: why an upload has no scratch volume",
    default: "none",
  },
  DECANT_UNWRITTEN_IS_ZERO: {
    meaning: "true: unwritten blocks of the block volume always stay zero",
    default: "false, also if malformed",
  },
  DECANT_NBDKIT_SOCKET: { meaning: "vddk: Unix socket of your nbdkit", default: "none" },
  DECANT_LAST_STAGE: {
    meaning: "the stage that the volume holds, as JSON; a delta must follow it",
    default: "the previous checkpoint is trusted",
  },
  // The rest are for runtimes that cannot use CDI's paths and port.
  DECANT_DATA_DIR: { meaning: "directory of the filesystem volume", default: "/data" },
  DECANT_BLOCK_DEVICE: { meaning: "the block volume", default: "/dev/cdi-block-volume" },
  DECANT_SCRATCH_DIR: { meaning: "directory of the scratch volume", default: "/scratch" },
  DECANT_TERMINATION_LOG: { meaning: "file of the termination message", default: "/dev/termination-log" },
  DECANT_EXTRA_HEADERS_DIR: { meaning: "directory of secret headers", default: "/extraheaders" },
  DECANT_NBD_CERT_DIR: { meaning: "directory of the PEM files for an nbds:// export", default: "/nbd-certs" },
  DECANT_METRICS_PORT: {
    meaning: "port of the metrics endpoint; 0 picks a free one",
    default: "8443",
  },
} as const satisfies Readonly<Record<string, Setting>>;

export type SettingName = keyof typeof settings;
