/**
 * Converts the disks of an OVA or OVF. None is committed before the end of the archive, where its checksums are known.
 */
import type { OvfDisk } from "../../../formats/archives/ova.ts";
import { ChecksummedStream, parseChecksum, withAlgorithm } from "../../io/checksum.ts";
import { confirmUnchanged } from "../../processor/still-written.ts";
import { capacityNotes, checkStrict } from "../../processor/warnings.ts";
import { BLANK } from "../../sources/blank.ts";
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

interface HeldDisk {
  readonly result: ConvertedDisk;
  readonly target: Target;
}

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
  if (source.download !== undefined) source.download.file.policy = { refusesMoves: checksum === undefined };
  const checksummed = checksum && new ChecksummedStream(source.stream(), checksum);
  const reader = readerOf(source, call, options);
  const members = reader.members(checksummed ?? source.stream());
  const next = async (): Promise<DiskMember | undefined> => (await orInterrupted(members.next(), call.signal)).value;

  const reused = {};
  const held: HeldDisk[] = [];
  const convert = async (disk: OvfDisk, from: PendingSource, own: ConvertOptions): Promise<void> => {
    const [index, holding] = [reader.disks.indexOf(disk), Promise.withResolvers<Target>()];
    const hold = (target: Target): void => {
      call.resources.use({ close: () => target.abort() });
      holding.resolve(target);
    };
    const result = await output.convert(index, from, own, { hold, reused });
    const { label, file } = listEntryOf(disk);
    const wrappers = file === "" ? [] : [...reader.wrappers, ...result.wrappers];
    const notes = [...result.notes, ...capacityNotes([disk.capacity ?? result.virtualSize], result.virtualSize)];
    held[index] = { result: { label, file, ...result, wrappers, notes }, target: await holding.promise };
  };
  let member = await next();
  output.prepare(
    reader.disks.length,
    [source.path ?? [], source.paths?.() ?? [], nameOf(checksumFile ?? "")].flat().filter(Boolean),
  );
  for (; member !== undefined; member = await next()) await convert(member.disk, sourceOf(member, source), OF_ARCHIVE);
  for (const disk of reader.disks.filter(({ href }) => href === undefined))
    await convert(disk, `${BLANK}${disk.capacity}`, { ...OF_ARCHIVE, format: undefined });

  await orInterrupted(
    checksummed?.verify(reader.wrappers) ?? confirmUnchanged(source, call.signal, strict),
    call.signal,
  );
  const ofSource = [...(source.warnings?.() ?? []), ...((await source.choiceWarnings?.()) ?? [])];
  const warnings = [...call.warnings, ...ofSource, ...reader.warnings];
  checkStrict(warnings, { strict });
  throwIfInterrupted(call.signal);
  return { source: source.name, disks: held.map((disk) => commit(disk, output)), warnings, notes: list?.notes ?? [] };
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

function commit({ result, target }: HeldDisk, output: DiskDirectory): ConvertedDisk {
  target.commit();
  output.complete.push(result.target);
  return { ...result, warnings: [...new Set([...result.warnings, ...(target.warnings ?? [])])] };
}
