/**
 * Names the import that a DataImportCron wants. Each digest has one name. It gets a different name if the default
 * storage class has changed since its import, or if an earlier cron has imported another disk from the same digest.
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
import { mayHoldOtherDisk, selectionOf } from "./selection.ts";

const DIGEST = /^(?:sha256:[0-9a-f]{12,64}|uid:[0-9a-f-]{36})$/;

/** Returns undefined if the digest is not valid. */
export function importName(observed: ObservedCron, imports: readonly CronImport[], digest: string): string | undefined {
  if (!DIGEST.test(digest)) return undefined;
  const plain = nameOnClass(observed, imports, digest);
  const text = `${digest} ${selectionOf(observed.cron.spec.template)}`;
  const selected = nameOnClass(observed, imports, `sha256:${createHash("sha256").update(text).digest("hex")}`);
  // Only a finished import occupies the name. An unfinished import of another template is deleted, which frees it.
  const isTaken = (one: CronImport): boolean =>
    one.name === plain &&
    mayHoldOtherDisk(observed, one) &&
    objectsOf(one).some((object) => mayHaveFinished(object, observed.lookup));
  return imports.some((one) => one.name === selected || isTaken(one)) ? selected : plain;
}

function nameOnClass(observed: ObservedCron, imports: readonly CronImport[], digest: string): string {
  const { managedDataSource, template } = observed.cron.spec;
  const named = (text: string): string => `${managedDataSource}-${text.slice(0, 12)}`;
  const find = (name: string): CronImport | undefined => imports.find((one) => one.name === name);
  const hash = digest.replace(/^.*:/, "");
  const own = named(hash.replaceAll("-", ""));
  // CDI's name for the same import keeps the dash of a UID. Use CDI's finished import only if none has decant's name,
  // so that the choice cannot alternate.
  const cdiImport = find(own) === undefined ? find(named(hash)) : undefined;
  const plain =
    cdiImport && objectsOf(cdiImport).some((object) => mayHaveFinished(object, observed.lookup)) ? cdiImport.name : own;
  if ((template.spec.pvc ?? template.spec.storage)?.storageClassName !== undefined) return plain;

  // An import on a new default class needs a new name, because the old PVC stays while it serves clones.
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

/**
 * Whether the import is in this storage class; true if unknown. For a snapshot without decant's annotation, only the
 * drivers can be compared.
 */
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
