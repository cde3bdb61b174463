/**
 * The CRDs of DataSource, a stable name for a PVC or snapshot to clone, and of DataImportCron, which keeps a DataSource
 * up to date.
 */
import { countOf, present } from "./cel.ts";
import { dataVolumeSpecSchema, dataVolumeStatusSchema } from "./data-volume.ts";
import { AGE, define, hasShortName, type PrinterColumn } from "./definition.ts";
import { MAX_LABEL, list, map, timestamp, nameSchema, object, oneOf, text, integer, type Rule } from "./schema.ts";
import { referenceTo } from "./source-schemas.ts";
import { conditionsOf } from "./status-schemas.ts";
import { sourceFormatSchema } from "./storage-profile.ts";
import { immutable, unchangedRule, withChangeAdvice } from "./unchanged.ts";

const MAX_IMPORTS = 64;
const MAX_ENTRIES = 256;

const cloneSources = {
  pvc: referenceTo("a PVC", 0),
  snapshot: referenceTo("a volume snapshot", 0),
};
const references = { ...cloneSources, dataSource: referenceTo("a DataSource", 0) };

function conditionColumn(name: string, type: string, field: "status" | "reason"): PrinterColumn {
  const jsonPath = `.status.conditions[?(@.type=="${type}")].${field}`;
  return { name, type: "string", jsonPath, description: `The ${field} of the condition ${type}` };
}

export const dataSourceDefinition = define({
  kind: "DataSource",
  plural: "datasources",
  description: "A stable name for a PVC or VolumeSnapshot that DataVolumes clone.",
  shortNames: ["das"],
  inAll: true,
  // Age is first, because it is all that kubectl shows for CDI's definition.
  columns: [AGE, conditionColumn("Ready", "Ready", "status"), conditionColumn("Reason", "Ready", "reason")],
  spec: object(
    {
      source: object(references, {
        description: "The source to clone; empty while there is none.",
        rules: [
          {
            rule: `${countOf(Object.keys(references))} <= 1`,
            message: "give only one of pvc, snapshot and dataSource",
          },
        ],
      }),
    },
    { description: "The source to clone.", required: ["source"] },
  ),
  status: object(
    {
      source: object(references, { description: "The resolved source, while it is ready." }),
      conditions: conditionsOf("Ready"),
    },
    { description: "Whether the source can be cloned." },
  ),
});

const template = object(
  {
    apiVersion: text("cdi.kubevirt.io/v1beta1."),
    kind: text("DataVolume."),
    metadata: immutable(
      object(
        {
          name: text("Ignored."),
          namespace: text("Ignored."),
          labels: map(text("A value."), "Labels of the DataVolumes.", { maxProperties: MAX_ENTRIES }),
          annotations: map(text("A value.", { maxLength: 262_144 }), "Annotations of the DataVolumes.", {
            maxProperties: MAX_ENTRIES,
          }),
        },
        { description: "Metadata of the DataVolumes." },
      ),
    ),
    spec: dataVolumeSpecSchema,
    status: dataVolumeStatusSchema,
  },
  { description: "The template of the DataVolumes.", required: ["spec"] },
);

const FIELD = "[0-9A-Za-z*/,?#-]+";

const schedule = text("When to poll the source, as a cron schedule in UTC; empty turns polling off.", {
  maxLength: 256,
  rules: [
    {
      rule: `self.matches('^$|^(TZ=\\\\S+ +|CRON_TZ=\\\\S+ +)?(@(yearly|annually|monthly|weekly|daily|midnight|hourly)|@every [0-9a-z.]+|${FIELD}( +${FIELD}){4,6})$')`,
      message: "give a cron expression of five fields, as in 0 */12 * * *, or leave it empty",
    },
  ],
});

const editableProperties = {
  schedule,
  garbageCollect: oneOf(["Outdated", "Never"], "Whether old images are deleted; Outdated is the default."),
  importsToKeep: integer("How many imports are kept; 3 is the default.", { minimum: 0 }),
  retentionPolicy: oneOf(["All", "None"], "Whether imports are kept when this is deleted; All is the default."),
};

const fixedProperties = {
  template,
  managedDataSource: nameSchema("The DataSource that names the newest image.", { minLength: 1 }),
  serviceAccountName: nameSchema(
    "The service account of poll and import pods, and for cloning from another namespace.",
  ),
  createdBy: text("The user who created it.", { maxLength: 65_536 }),
};

const TEMPLATE = "self.template.spec";

const cronRules: readonly Rule[] = [
  {
    rule: `size(self.managedDataSource) <= ${MAX_LABEL}`,
    message: `give a managedDataSource of at most ${MAX_LABEL} characters`,
  },
  {
    rule: ["registry", "pvc", "http", "s3", "gcs"].map((kind) => present(`${TEMPLATE}.source.${kind}`)).join(" || "),
    message: "give the template a source: registry, pvc, http, s3 or gcs",
  },
  {
    rule: `!has(${TEMPLATE}.sourceRef) && !(has(${TEMPLATE}.contentType) && ${TEMPLATE}.contentType != '')`,
    message: "leave sourceRef and contentType out of the template",
  },
  {
    rule: `!(has(${TEMPLATE}.checkpoints) && size(${TEMPLATE}.checkpoints) > 0) && !(has(${TEMPLATE}.finalCheckpoint) && ${TEMPLATE}.finalCheckpoint)`,
    message: "leave checkpoints and finalCheckpoint out of the template",
  },
  unchangedRule(fixedProperties),
];

export const dataImportCronDefinition = define({
  kind: "DataImportCron",
  plural: "dataimportcrons",
  description: "Imports each new version of an image, and points a DataSource at the newest.",
  shortNames: ["dic", "dics"],
  inAll: true,
  columns: [
    {
      name: "Format",
      type: "string",
      jsonPath: ".status.sourceFormat",
      description: "The format of imports: pvc or snapshot",
    },
    conditionColumn("Up-To-Date", "UpToDate", "status"),
    {
      name: "Last-Import",
      type: "date",
      jsonPath: ".status.lastImportTimestamp",
      description: "The time since the last finished import",
    },
    conditionColumn("Reason", "UpToDate", "reason"),
  ],
  rules: [hasShortName],
  spec: withChangeAdvice(
    object(
      { ...fixedProperties, ...editableProperties },
      {
        description: "The source and the schedule.",
        required: ["template", "schedule", "managedDataSource"],
        rules: cronRules,
      },
    ),
    "delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again",
  ),
  status: object(
    {
      currentImports: list(
        object(
          { DataVolumeName: text("The DataVolume."), Digest: text("The digest of the image.") },
          { required: ["DataVolumeName", "Digest"] },
        ),
        "The imports in progress.",
        { maxItems: MAX_IMPORTS },
      ),
      lastImportedPVC: referenceTo("the newest import's PVC"),
      lastExecutionTimestamp: timestamp("The time of the last poll."),
      lastImportTimestamp: timestamp("The time of the last finished import."),
      sourceFormat: sourceFormatSchema,
      conditions: conditionsOf("Progressing or UpToDate"),
    },
    { description: "The state of polling and importing." },
  ),
});
