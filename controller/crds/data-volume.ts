/**
 * The DataVolume CRD.
 */
import { nonEmptyList, present, isTrue, nonEmptyString } from "./cel.ts";
import { hasSize, pvcSchema, storageSchema } from "./claim-schemas.ts";
import { AGE, define } from "./definition.ts";
import { flag, list, nameSchema, object, oneOf, text, integer, type Rule, type Schema } from "./schema.ts";
import { dataVolumeSourceSchema } from "./source-schemas.ts";
import { conditionsOf } from "./status-schemas.ts";
import { changeRule, immutable, unchanged, unchangedRule, withChangeAdvice } from "./unchanged.ts";

/** A year of hourly stages. With vSphere's change IDs they take 1 MB, of the 1.5 MiB that etcd allows an object. */
const MAX_CHECKPOINTS = 8760;

export const contentTypeSchema = oneOf(
  ["", "kubevirt", "archive"],
  "kubevirt for the image of a disk, which is the default, or archive for a tar that is unpacked.",
);

export const preallocationSchema = flag("Whether the disk is preallocated; the default is in CDIConfig.");

const checkpoint = object(
  {
    previous: text("The snapshot or change ID of the previous stage. If empty, the whole disk is copied."),
    current: text("The snapshot of this stage."),
  },
  { required: ["previous", "current"] },
);

export const checkpointProperties = {
  checkpoints: list(checkpoint, "The stages of a multi-stage import.", { maxItems: MAX_CHECKPOINTS }),
  finalCheckpoint: flag("The last checkpoint ends the import."),
};

const isSameStage = [
  unchanged({ checkpoints: checkpointProperties.checkpoints }),
  `(${isTrue("self.finalCheckpoint")}) == (${isTrue("oldSelf.finalCheckpoint")})`,
].join(" && ");
const isStaged = `(${present("self.source.vddk")} || ${present("self.source.imageio")}) && ${nonEmptyList("self.checkpoints")}`;

/** Allows `checkpoints` and `finalCheckpoint` to change only in a multi-stage import. */
export const checkpointRule: Rule = changeRule(`(${isSameStage}) || (${isStaged})`);

const isArchive = "has(self.contentType) && self.contentType == 'archive'";

export const noArchiveRule: Rule = {
  rule: `!(${isArchive}) || !(${present("self.source.blank")} || ${present("self.source.registry")})`,
  message: "leave contentType out: the sources blank and registry hold a disk, not an archive",
};

const properties = {
  source: dataVolumeSourceSchema,
  sourceRef: immutable(
    object(
      {
        kind: oneOf(["DataSource"], "DataSource."),
        namespace: nameSchema("The namespace of the DataSource; by default the DataVolume's."),
        name: nameSchema("The name of the DataSource.", { minLength: 1 }),
      },
      { description: "A DataSource that names the PVC or snapshot to clone.", required: ["kind", "name"] },
    ),
  ),
  pvc: pvcSchema,
  storage: storageSchema,
  priorityClassName: nameSchema("The priority class of worker pods."),
  serviceAccountName: nameSchema("The service account of worker pods."),
  contentType: contentTypeSchema,
  preallocation: preallocationSchema,
};

/** CEL: the PVC spec has a dataSource or dataSourceRef, so another populator or the storage driver fills the volume. */
const HAS_DATA_SOURCE = ["pvc", "storage"]
  .flatMap((claim) => ["dataSource", "dataSourceRef"].map((name) => present(`self.${claim}.${name}`)))
  .join(" || ");
const IS_CLONE = ["self.sourceRef", "self.source.pvc", "self.source.snapshot"].map(present).join(" || ");
const HAS_URL = ["http", "s3", "gcs", "registry"].map((kind) => nonEmptyString(`self.source.${kind}.url`)).join(" || ");
const IS_MEASURABLE = `!(${isArchive}) && (${HAS_URL})`;

/**
 * Applies a rule only on creation. If the rule refused an edit, a forced apply (`kubectl apply --force`) would delete
 * and recreate the DataVolume, and so lose its disk.
 */
function onCreation({ rule, message }: Rule): Rule {
  return { rule: `oldSelf.hasValue() || (${rule})`, optionalOldSelf: true, message };
}

const rules: readonly Rule[] = [
  { rule: "has(self.pvc) != has(self.storage)", message: "give exactly one of pvc and storage" },
  onCreation({
    rule: `!has(self.pvc) || (${hasSize("self.pvc")})`,
    message: "give the size in pvc.resources.requests.storage",
  }),
  onCreation({
    rule: `!has(self.storage) || (${hasSize("self.storage")}) || ${IS_CLONE} || (${IS_MEASURABLE})`,
    message:
      "give the size in storage.resources.requests.storage; only a clone, or a disk image with a url in http, s3, gcs or registry, may go without",
  }),
  {
    rule: `!(${HAS_DATA_SOURCE}) || !(has(self.source) || has(self.sourceRef))`,
    message: "give source or sourceRef, or a dataSource or dataSourceRef in the claim, not both",
  },
  {
    rule: `(${HAS_DATA_SOURCE}) || has(self.source) != has(self.sourceRef)`,
    message: "give exactly one of source and sourceRef",
  },
  noArchiveRule,
  unchangedRule(properties),
  checkpointRule,
];

/** The spec of a DataVolume, and of the template in a DataImportCron. */
export const dataVolumeSpecSchema: Schema = object(
  { ...properties, ...checkpointProperties },
  { description: "The PVC, and the source of its data.", rules },
);

export const dataVolumeStatusSchema: Schema = object(
  {
    claimName: text("The name of the PVC, which is the DataVolume's."),
    phase: text("The current phase."),
    progress: text("Progress in percent, or N/A."),
    restartCount: integer("How often the worker has restarted."),
    appliedSize: text("While the spec's size is not applied, the size in bytes that the PVC was sized for.", {
      maxLength: 16,
    }),
    reason: text("What holds the DataVolume up, or else the worker's state. The conditions have the message."),
    conditions: conditionsOf("Ready, Bound or Running"),
  },
  { description: "The phase, progress and conditions." },
);

export const dataVolumeDefinition = define({
  kind: "DataVolume",
  plural: "datavolumes",
  description: "A PVC that is populated with a virtual machine's disk.",
  shortNames: ["dv", "dvs"],
  inAll: true,
  statusSubresource: true,
  columns: [
    { name: "Phase", type: "string", jsonPath: ".status.phase", description: "The current phase" },
    { name: "Progress", type: "string", jsonPath: ".status.progress", description: "Progress in percent, or N/A" },
    {
      name: "Restarts",
      type: "integer",
      jsonPath: ".status.restartCount",
      description: "The worker's restart count",
    },
    AGE,
    // The phase does not tell a refused import from a running one. This column is last, so that the others stay CDI's.
    {
      name: "Reason",
      type: "string",
      jsonPath: ".status.reason",
      description: "What holds it up, or else the worker's state",
    },
  ],
  spec: withChangeAdvice(
    dataVolumeSpecSchema,
    "only its size can be edited, so use another name, or recreate it if it is unfinished. Deleting a DataVolume destroys its PVC and all data on it",
  ),
  // The default has Ready=False, because Helm and Flux consider an object without conditions to be ready.
  status: { ...dataVolumeStatusSchema, default: { conditions: [{ type: "Ready", status: "False" }] } },
});
