/**
 * Copies a remote image to a target in file order.
 *
 * Extents wait, packed, until the download reaches them. A qcow2's tables arrive with its data for as long as the known
 * extents lead to the next table. At an unexplained gap, tables are fetched ahead by range requests
 * (io/table-prefetch.ts), and if those are refused, the download reads on. A VHD has a bitmap before each block, so its
 * blocks are downloaded whole, and each bitmap is applied as it arrives.
 */
import type { DiskImage, DiskTables, Extent } from "../../../formats/disk-format.ts";
import { driveParser } from "../../io/drive-parser.ts";
import { extentsAhead, extentsOf } from "../../io/extents-ahead.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { interruptionPoint } from "../../system/event-loop-yielder.ts";
import { routeExtent, type CopyOutlet } from "../disk-outlet.ts";
import { JobDownload } from "./download-jobs.ts";
import { FileSweep } from "./file-sweep.ts";
import { approachTable, type Network } from "./approach-table.ts";

export class RemoteCopier {
  readonly #file: RandomAccess;
  readonly #network: Network;
  readonly #outlet: CopyOutlet;
  readonly #yieldTurn: () => Promise<void>;
  readonly #sweep: FileSweep;
  /** Total length of the data extents seen so far: on the virtual disk, and as stored in the image file. */
  #diskBytes = 0;
  #storedBytes = 0;

  constructor(file: RandomAccess, outlet: CopyOutlet, signal: AbortSignal | undefined) {
    const { downloader, cache } = file;
    if (downloader === undefined || cache === undefined) throw new Error("the image is not remote");
    const download = new JobDownload(downloader, outlet);
    this.#network = { downloader, cache };
    this.#file = file;
    this.#outlet = outlet;
    this.#yieldTurn = interruptionPoint(signal);
    this.#sweep = new FileSweep(file.size, (jobs) => download.run(jobs, this.#yieldTurn));
  }

  /** Resolves once all jobs are submitted. @throws FormatError, SourceError, TargetError */
  async copy(image: DiskImage): Promise<void> {
    const tables = image.tables && (await driveParser(image.tables(), this.#file));
    for await (const extents of tables ? this.#inTableOrder(image, tables) : extentsAhead(image, this.#file)) {
      for (const extent of extents) {
        const data = routeExtent(extent, this.#outlet);
        if (data === undefined) continue;
        this.#diskBytes += data.length;
        this.#storedBytes += data.stored.length;
        this.#sweep.add(data);
      }
      if (this.#storedBytes > 0)
        this.#outlet.estimateData?.(this.#diskBytes * Math.max(1, this.#file.size / this.#storedBytes));
      await this.#sweep.settle();
      await this.#outlet.settle();
      await this.#yieldTurn();
    }
    await this.#sweep.finish();
  }

  async *#inTableOrder(image: DiskImage, tables: DiskTables): AsyncGenerator<readonly Extent[]> {
    const copy = { ...this.#network, sweep: this.#sweep, ledger: this.#outlet.ledger };
    for (const hole of tables.holes()) yield [hole];
    for (let index = 0; index < tables.count; index++) {
      const [table, file, { downloader }] = [tables.at(index), this.#file, this.#network];
      if (this.#outlet.skipsFrom?.(table.maps.offset) === true) continue;
      const isNext = await approachTable(tables, index, copy);
      const readAt: RandomAccess["readAt"] = (into, offset) =>
        isNext && offset === table.offset ? downloader.readNext(into, offset) : file.readAt(into, offset);
      yield* extentsOf(image, table.maps, { readAt });
    }
  }
}
