/**
 * Converts the disks of an OVA or OVF. No disk is committed until the whole archive is read, because the checksums may
 * come last.
 */
import type { OvfDrive } from "../../../formats/archives/ovf-machine.ts";
import { spillInto } from "../../engine/stream/spill-file.ts";
import { parseChecksum, SourceChecksum, withAlgorithm } from "../../io/checksum.ts";
import { checkSource } from "../../processor/steps/complete.ts";
import { capacityNotes } from "../../processor/warnings.ts";
import { BLANK } from "../../sources/blank.ts";
import { expectChanges } from "../../sources/changes/changes.ts";
import type { Source } from "../../sources/source.ts";
import { EventLoopYielder } from "../../system/event-loop-yielder.ts";
import { orInterrupted, throwIfInterrupted } from "../../system/or-interrupted.ts";
import { targetStream } from "../../targets/target-reader.ts";
import type { Owned, Target } from "../../targets/target.ts";
import { OvaReader, type DiskMember } from "../../unwrap/ova-reader.ts";
import { pathOrUrl, type Call, type PendingSource } from "../call.ts";
import { readChecksumFile } from "../checksum-file.ts";
import { listEntryOf } from "../disk-list.ts";
import { reportWaits } from "../progress-reports.ts";
import type { AllDisksOptions, AllDisksResult, ConvertedDisk, ConvertOptions } from "../types.ts";
import { sourceVersionOf } from "../../sources/source-version.ts";
import type { DiskDirectory } from "./disk-directory.ts";
import { commit } from "../../targets/owner.ts";
import type { Warnings } from "../../warnings.ts";

/** Clears the options that were applied to the archive, and must not be applied again to each disk in it. */
const OF_ARCHIVE: ConvertOptions = {
  checksum: undefined,
  checksumFile: undefined,
  limitRate: undefined,
  follow: false,
  join: false,
  cert: undefined,
  key: undefined,
  configuration: undefined,
};

const AS_ISO: ConvertOptions = {
  format: "raw",
  outputFormat: "raw",
  formatOptions: undefined,
  compression: undefined,
  compressionLevel: undefined,
};

interface Written {
  readonly result: ConvertedDisk;
  readonly target: Owned<Target>;
  readonly scope: Warnings;
}

export async function convertOva(
  pending: PendingSource,
  call: Call,
  output: DiskDirectory,
  options: AllDisksOptions,
): Promise<Omit<AllDisksResult, "warnings" | "notes">> {
  const { checksumFile, checksum: given, strict = false } = options;
  const list = checksumFile === undefined ? undefined : await readChecksumFile(checksumFile, pending, [], call);
  const stated = given === undefined ? undefined : parseChecksum(withAlgorithm(given));
  const opening = call.open(pending, { allowsDowngrade: (list ?? stated) !== undefined, allDisks: true });
  const source = await reportWaits(opening, call, options.onProgress);
  const checksum = list?.checksumOf(pending, source.pieces) ?? stated;
  expectChanges(source, { hasChecksum: checksum !== undefined, canRestart: false });
  const checksummed = checksum && new SourceChecksum(checksum);
  const reader = readerOf(source, call, options, output, checksummed);
  const members = reader.members(checksummed?.wrapStored(source.stream()) ?? source.stream());
  const next = async (): Promise<DiskMember | undefined> => (await orInterrupted(members.next(), call.signal)).value;

  const role = { followedBy: "other disks", reused: {} } as const;
  const written = new Map<OvfDrive, Written>();
  const convert = async (drive: OvfDrive, from: PendingSource, own?: ConvertOptions): Promise<Written> => {
    const { disks, cdroms } = reader.drives;
    const isCd = cdroms.includes(drive);
    const opened: Owned<Target>[] = [];
    const onTarget = (target: Owned<Target>): void => {
      call.resources.use({ close: () => target.abort() });
      opened.unshift(target);
    };
    const [index, settings] = [(isCd ? cdroms : disks).indexOf(drive), { ...OF_ARCHIVE, ...own, ...(isCd && AS_ISO) }];
    const later = [...disks, ...cdroms].filter((other) => other !== drive && !written.has(other));
    const reservedSpace = later.reduce((sum, { capacity }) => sum + (capacity ?? Infinity), 0);
    const hooks = { role, reservedSpace, onTarget, rateLimit: call.rateLimit, sourceMode: call.sourceMode };
    const { result: converted, scope } = await output.convert(index, isCd ? "cdrom" : "disk", from, settings, hooks);
    const { virtualSize: _, ...names } = listEntryOf(drive);
    const { virtualSize } = converted;
    const wrappers = names.file === "" ? [] : [...reader.wrappers, ...converted.wrappers];
    scope.add(...capacityNotes(isCd ? [] : [drive.capacity ?? virtualSize], virtualSize));
    const [target] = opened;
    if (target === undefined) throw new Error("a conversion has a target");
    const done = { result: { ...names, ...converted, wrappers }, target, scope };
    written.set(drive, done);
    return done;
  };
  let member = await next();
  const { disks, cdroms } = reader.drives;
  const inputs = [source.path ?? [], source.paths?.() ?? [], pathOrUrl(checksumFile ?? "")].flat().filter(Boolean);
  output.prepare(disks.length, inputs, cdroms.length);
  for (; member !== undefined; member = await next()) {
    let first: Written | undefined;
    for (const drive of member.drives) {
      if (first === undefined) first = await convert(drive, memberSource(member, source));
      else await convert(drive, copyOf(first, source), { format: undefined });
    }
  }
  for (const disk of disks.filter(({ href }) => href === undefined))
    await convert(disk, `${BLANK}${disk.capacity}`, { format: undefined });

  const { signal } = call;
  const checking = checkSource(source, checksummed?.stream, reader.wrappers, { strict, signal, doubt: "usual" });
  call.warnings.scope().add(...(await orInterrupted(checking, signal)), ...reader.warnings);
  call.warnings.check(options);
  const targets = [...disks, ...cdroms].flatMap((drive) => written.get(drive)?.target ?? []);
  commit(targets, signal, ({ name }) => output.complete.push(name));
  const resultsOf = (drives: readonly OvfDrive[]): ConvertedDisk[] =>
    drives
      .flatMap((drive) => written.get(drive) ?? [])
      .map(({ result, target, scope }) => {
        // The commit may have added some.
        scope.add(...target.warnings.all);
        return { ...result, ...scope.shown() };
      });
  const isos = resultsOf(cdroms);
  return {
    source: source.name,
    ...sourceVersionOf(source, checksum),
    disks: resultsOf(disks),
    ...(isos.length > 0 && { cdroms: isos }),
  };
}

function readerOf(
  { name, file, download }: Source,
  { decoding, resources, signal }: Call,
  { configuration }: AllDisksOptions,
  output: DiskDirectory,
  checksum: SourceChecksum | undefined,
): OvaReader {
  const yielder = new EventLoopYielder();
  const yieldTurn = async (): Promise<void> => {
    await yielder.due();
    throwIfInterrupted(signal);
  };
  return new OvaReader({
    name,
    file,
    resources,
    yieldTurn,
    configuration,
    decoding,
    openIndex: download?.openRandomAccess.bind(download),
    openSpill: () => spillInto(output.spillFolder),
    wrapContent: checksum?.wrapContent,
  });
}

function memberSource({ size, content }: DiskMember, archive: Source): Source {
  const before = archive.resumes?.() ?? 0;
  const resumes = (): number => (archive.resumes?.() ?? 0) - before;
  return {
    name: archive.name,
    path: undefined,
    size,
    file: undefined,
    resumes,
    stream: () => content,
    close: () => undefined,
  };
}

/**
 * Returns a source that reads back an already converted disk. It is for a second drive that uses the same file of the
 * archive, because the archive is read only once.
 */
function copyOf({ result: { size }, target }: Written, { name }: Source): PendingSource {
  if (target.kind === "null") return `${BLANK}${size}`;
  const stream = targetStream(target, size);
  return {
    name,
    path: undefined,
    size,
    file: undefined,
    guestDisk: "plain",
    stream: () => stream,
    close: () => undefined,
  };
}
