/**
 * Converts the disks of an OVA or OVF. None is committed before the end of the archive, where its checksums are known.
 */
import type { OvfDisk } from "../../../formats/archives/ova.ts";
import { wordWarnings } from "../../../formats/remedy.ts";
import { ChecksummedStream, parseChecksum, withAlgorithm } from "../../io/checksum.ts";
import { checkSource, commit } from "../../processor/steps/complete.ts";
import { capacityNotes, checkStrict } from "../../processor/warnings.ts";
import { BLANK } from "../../sources/blank.ts";
import { expectChanges } from "../../sources/changes.ts";
import type { Source } from "../../sources/source.ts";
import { EventLoopYielder } from "../../system/event-loop-yielder.ts";
import { orInterrupted, throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { Target } from "../../targets/target.ts";
import { OvaReader } from "../../unwrap/ova-reader.ts";
import type { DiskMember } from "../../unwrap/ova-reader.ts";
import { nameOf } from "../call.ts";
import type { Call, PendingSource } from "../call.ts";
import { readChecksumFile } from "../checksum-file.ts";
import { defaultThreads } from "../defaults.ts";
import { listEntryOf } from "../disk-list.ts";
import type { AllDisksOptions, AllDisksResult, ConvertedDisk, ConvertOptions } from "../types.ts";
import type { DiskDirectory } from "./disk-directory.ts";

/** These have served for the archive, and do not apply to a disk in it. */
const OF_ARCHIVE: ConvertOptions = {
  checksum: undefined,
  checksumFile: undefined,
  follow: false,
  join: false,
  cert: undefined,
  key: undefined,
};

export async function convertOva(
  pending: PendingSource,
  call: Call,
  output: DiskDirectory,
  options: AllDisksOptions,
): Promise<AllDisksResult> {
  const { checksumFile, checksum: given, strict = false } = options;
  const list = checksumFile === undefined ? undefined : await readChecksumFile(checksumFile, pending, [], call);
  const stated = given === undefined ? undefined : parseChecksum(withAlgorithm(given));
  const source = await call.open(pending, { allowsDowngrade: (list ?? stated) !== undefined, allDisks: true });
  const checksum = list?.checksumOf(pending, source.pieces) ?? stated;
  expectChanges(source, { hasChecksum: checksum !== undefined, canRestart: false });
  const checksummed = checksum && new ChecksummedStream(source.stream(), checksum);
  const reader = readerOf(source, call, options);
  const members = reader.members(checksummed ?? source.stream());
  const next = async (): Promise<DiskMember | undefined> => (await orInterrupted(members.next(), call.signal)).value;

  const role = { followedBy: "other disks", reused: {} } as const;
  const targets: Target[] = [];
  const results: ConvertedDisk[] = [];
  const convert = async (disk: OvfDisk, from: PendingSource, own: ConvertOptions): Promise<void> => {
    const index = reader.disks.indexOf(disk);
    const onTarget = (target: Target): void => {
      call.resources.use({ close: () => target.abort() });
      targets[index] = target;
    };
    const result = await output.convert(index, from, own, { role, onTarget });
    const { label, file } = listEntryOf(disk);
    const wrappers = file === "" ? [] : [...reader.wrappers, ...result.wrappers];
    const notes = [...result.notes, ...capacityNotes([disk.capacity ?? result.virtualSize], result.virtualSize)];
    results[index] = { label, file, ...result, wrappers, notes };
  };
  let member = await next();
  output.prepare(
    reader.disks.length,
    [source.path ?? [], source.paths?.() ?? [], nameOf(checksumFile ?? "")].flat().filter(Boolean),
  );
  for (; member !== undefined; member = await next()) await convert(member.disk, sourceOf(member, source), OF_ARCHIVE);
  for (const disk of reader.disks.filter(({ href }) => href === undefined))
    await convert(disk, `${BLANK}${disk.capacity}`, { ...OF_ARCHIVE, format: undefined });

  const { signal } = call;
  const checking = checkSource(source, checksummed, reader.wrappers, { strict, signal, doubt: "usual" });
  const last = await orInterrupted(checking, signal);
  const warnings = [...call.warnings, ...(source.warnings?.() ?? []), ...last, ...reader.warnings];
  checkStrict(warnings, { strict });
  const before = targets.map(({ findings }) => findings.of("warning").length);
  commit(targets, signal, ({ name }) => output.complete.push(name));
  const disks = results.map((result, index) => {
    const ofCommit = targets[index]?.findings.of("warning").slice(before[index]) ?? [];
    return { ...result, warnings: [...result.warnings, ...wordWarnings(ofCommit)] };
  });
  return { source: source.name, disks, warnings: wordWarnings(warnings), notes: list?.notes ?? [] };
}

function readerOf(
  { name, file }: Source,
  { decoding, resources, signal }: Call,
  { threads = defaultThreads() }: AllDisksOptions,
): OvaReader {
  const yielder = new EventLoopYielder();
  const pause = async (): Promise<void> => {
    await yielder.due();
    throwIfInterrupted(signal);
  };
  return new OvaReader({ name, file, resources, pause, decoding: { ...decoding, threads } });
}

function sourceOf({ size, content }: DiskMember, archive: Source): Source {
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
