/**
 * Names the import that a DataImportCron wants: one for each digest, and another if the default storage class has changed since, or if
 * an earlier cron has imported another disk from that digest.
 */
import { createHash } from "node:crypto";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { mayHaveFinished } from "../common/delete-data.ts";
import { findClass } from "../common/storage-class.ts";
import { objectsOf } from "./cron-imports.ts";
import type { CronImport } from "./cron-imports.ts";
import { cronClass } from "./cron-objects.ts";
import type { ObservedCron } from "./observed-cron.ts";
import { holdsOtherDisk, selectionOf } from "./selection.ts";

const DIGEST = /^(?:sha256:[0-9a-f]{12,64}|uid:[0-9a-f-]{36})$/;

/** Undefined if the digest is not valid. */
export function importName(observed: ObservedCron, imports: readonly CronImport[], digest: string): string | undefined {
  if (!DIGEST.test(digest)) return undefined;
  const plain = nameOnClass(observed, imports, digest);
  const text = `${digest} ${selectionOf(observed.cron.spec.template)}`;
  const selected = nameOnClass(observed, imports, `sha256:${createHash("sha256").update(text).digest("hex")}`);
  // An unfinished import of another template is deleted, which frees its name.
  const isTaken = (one: CronImport): boolean =>
    one.name === plain &&
    holdsOtherDisk(observed, one) &&
    objectsOf(one).some((object) => mayHaveFinished(object, observed.lookup));
  return imports.some((one) => one.name === selected || isTaken(one)) ? selected : plain;
}

function nameOnClass(observed: ObservedCron, imports: readonly CronImport[], digest: string): string {
  const { managedDataSource, template } = observed.cron.spec;
  const named = (text: string): string => `${managedDataSource}-${text.slice(0, 12)}`;
  const find = (name: string): CronImport | undefined => imports.find((one) => one.name === name);
  const hash = digest.replace(/^.*:/, "");
  const own = named(hash.replaceAll("-", ""));
  // CDI keeps a UID's dash. Its finished import serves unless we have one too, so the choice never goes back and forth.
  const cdiImport = find(own) === undefined ? find(named(hash)) : undefined;
  const plain =
    cdiImport && objectsOf(cdiImport).some((object) => mayHaveFinished(object, observed.lookup)) ? cdiImport.name : own;
  if ((template.spec.pvc ?? template.spec.storage)?.storageClassName !== undefined) return plain;

  // The old PVC keeps its name while it serves clones.
  const nameOn = (className: string): string =>
    named(createHash("sha256").update(`${digest} ${className}`).digest("hex"));
  const className = cronClass(observed);
  if (className === undefined) {
    const names = [plain, ...observed.cluster.storageClasses.map(({ metadata }) => nameOn(metadata.name))];
    return imports.find(({ name }) => names.includes(name))?.name ?? plain;
  }
  const first = find(plain);
  const hasMoved =
    find(nameOn(className)) !== undefined || (first !== undefined && !isOnClass(first, className, observed));
  return hasMoved ? nameOn(className) : plain;
}

/** True unless something shows another class. Of a snapshot that we did not annotate, only the driver is known. */
function isOnClass({ claim, snapshot }: CronImport, className: string, { lookup, cluster }: ObservedCron): boolean {
  const known = claim?.spec.storageClassName ?? annotationsOf(snapshot)[ANNOTATIONS.storageClass];
  if (known !== undefined) return known === className;
  const content = lookup.get(
    "VolumeSnapshotContent",
    undefined,
    snapshot?.status?.boundVolumeSnapshotContentName ?? "",
  );
  return content === undefined || content.spec.driver === findClass(cluster, className)?.provisioner;
}
