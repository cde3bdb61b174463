/**
 * A monolithic sparse VMDK: the header, the descriptor, a redundant grain directory with its tables, the primary ones, and the grains.
 *
 * VMware "Virtual Disk Format 5.0", "Hosted Sparse Extents". Every table exists from the start, since QEMU cannot add one.
 */
import { alignUp, SECTOR, TIB, viewOf } from "../helpers/bytes.ts";
import type { FormatOptions, OutputFormat } from "./output-format.ts";
import { entryTable } from "./entry-table.ts";
import type { Structure, Table, TableImage } from "./table.ts";
import {
  DESCRIPTOR_SECTORS,
  descriptorOf,
  ENTRY_SIZE,
  fileTooLong,
  GRAIN_SIZE,
  MAX_SECTOR,
  sparseHeader,
  TABLE_COVERAGE,
  TABLE_ENTRIES,
  VMDK,
} from "./vmdk-header.ts";

export const sparseVmdkOutput = {
  ...VMDK,
  subformat: "monolithicSparse",
  title: "sparse VMDK",
  maxSize: () => 2 * TIB,
  hasUuid: true,
  layout: {
    kind: "table",
    open: (options): Table => ({ blockSize: GRAIN_SIZE, dataStart, structures: (image) => structures(image, options) }),
  },
} as const satisfies OutputFormat;

/** The test for changed line endings, and redundant tables. */
const FLAGS = 3;
const TABLE_LENGTH = TABLE_ENTRIES * ENTRY_SIZE;
const REDUNDANT_DIRECTORY = (1 + DESCRIPTOR_SECTORS) * SECTOR;

/** The lengths of one directory, and of that with its tables. */
function lengthsFor(size: number): { tables: number; directory: number; copy: number } {
  const tables = Math.ceil(size / TABLE_COVERAGE);
  const directory = alignUp(tables * ENTRY_SIZE, SECTOR);
  return { tables, directory, copy: directory + tables * TABLE_LENGTH };
}

function dataStart(size: number): number {
  return alignUp(REDUNDANT_DIRECTORY + 2 * lengthsFor(size).copy, GRAIN_SIZE);
}

function* structures(image: TableImage, options: FormatOptions): Generator<Structure> {
  const { size, start, end, fileName } = image;
  if (end / SECTOR > MAX_SECTOR) throw fileTooLong();
  const lengths = lengthsFor(size);
  const primary = REDUNDANT_DIRECTORY + lengths.copy;
  const header = sparseHeader({
    version: 1,
    flags: FLAGS,
    size,
    directory: primary / SECTOR,
    dataStart: start / SECTOR,
  });
  header.writeBigUInt64LE(BigInt(REDUNDANT_DIRECTORY / SECTOR), 48);
  yield [0, header];
  // A snapshot knows its parent by the CID. The UUID's variant bits keep it from ffffffff, which means no parent.
  const cid = viewOf(image.uuid()).getUint32(8);
  yield [SECTOR, descriptorOf({ createType: sparseVmdkOutput.subformat, size, fileName, cid }, options)];
  for (const at of [REDUNDANT_DIRECTORY, primary]) {
    const [directory, first] = [Buffer.alloc(lengths.directory), at + lengths.directory];
    for (let table = 0; table < lengths.tables; table++)
      directory.writeUInt32LE((first + table * TABLE_LENGTH) / SECTOR, table * ENTRY_SIZE);
    yield [at, directory];
    yield* entryTable(image, {
      hostOffset: first,
      length: lengths.tables * TABLE_LENGTH,
      positionOf: (index) => index * ENTRY_SIZE,
      write: (table, position, hostOffset) => table.writeUInt32LE(hostOffset / SECTOR, position),
    });
  }
}
