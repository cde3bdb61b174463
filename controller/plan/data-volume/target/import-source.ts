/**
 * Builds the populator source that a target PVC's dataSourceRef names. It exists until the DataVolume has succeeded or
 * is deleted.
 */
import type { DataVolume, ImportSource, VolumeImportSource, VolumeUploadSource } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import {
  API_VERSION,
  importSourceName,
  LABELS,
  POPULATOR_KINDS,
  populatorSourceName,
  VOLUME_IMPORT_SOURCE,
} from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { preallocationFor } from "../../common/config-values.ts";
import { requestedOperation } from "../claim-to-fill.ts";
import { contentTypeOf } from "./render-claim.ts";

/** Returns undefined for a clone, which records its source in an annotation of the target instead. */
export function populatorSourceOf(
  dataVolume: DataVolume,
  facts: ClusterFacts,
): VolumeImportSource | VolumeUploadSource | undefined {
  const { source } = dataVolume.spec;
  const operation = requestedOperation(dataVolume);
  if (source === undefined || operation === "clone") return undefined;
  const forImport = importSourceOf(dataVolume, source, facts);
  if (operation === "import") return forImport;
  const { contentType, preallocation } = forImport.spec;
  const metadata = { ...forImport.metadata, name: populatorSourceName(operation, dataVolume.metadata.uid ?? "") };
  return {
    apiVersion: API_VERSION,
    kind: POPULATOR_KINDS.upload,
    metadata,
    spec: defined({ contentType, preallocation }),
  };
}

export function importSourceOf(dataVolume: DataVolume, source: ImportSource, facts: ClusterFacts): VolumeImportSource {
  const { metadata, spec } = dataVolume;
  const owner = controllerReference(dataVolume);
  const { checkpoints, finalCheckpoint } = spec;
  const isMultiStage = checkpoints !== undefined && checkpoints.length > 0;
  return {
    apiVersion: API_VERSION,
    kind: VOLUME_IMPORT_SOURCE,
    metadata: {
      name: importSourceName(owner.uid),
      ...defined({ namespace: metadata.namespace }),
      // Exclude it from backups: a restored copy would have no owner reference, so nothing would delete it. A restored
      // DataVolume creates a new one.
      labels: { [LABELS.excludeFromBackup]: "true" },
      ownerReferences: [owner],
    },
    spec: {
      source,
      contentType: contentTypeOf(dataVolume),
      preallocation: preallocationFor(facts, spec.preallocation),
      ...(isMultiStage ? { targetClaim: metadata.name, checkpoints } : {}),
      ...(isMultiStage && finalCheckpoint !== undefined ? { finalCheckpoint } : {}),
    },
  };
}
