/**
 * Compressed clusters: an L2 entry with bit 62 holds a byte offset and a count of 512-byte sectors.
 *
 * The count is cluster_bits - 8 bits wide, and the offset takes the rest of the 62 bits. The count excludes the sector
 * that contains the offset. So the data may start inside a sector and straddle host clusters, and its length is only an
 * upper bound that may reach beyond the end of the file.
 */
import { hex, SECTOR } from "../helpers/bytes.ts";
import { FormatError, REMEDY } from "../errors.ts";
import type { ExtentList } from "../parsing/extent-list.ts";
import type { Geometry } from "./geometry.ts";
import { MAX_HIGH_HALF, TWO_32 } from "./host-cluster.ts";

/**
 * Adds one compressed cluster.
 * @param high   upper half of the L2 entry
 * @param low    lower half of the L2 entry
 * @param offset virtual offset of the cluster
 * @throws FormatError FORMAT_CORRUPT if it starts beyond the end of the file, FORMAT_OUT_OF_BOUNDS above 2^53 - 1
 */
export function addCompressed(high: number, low: number, offset: number, geometry: Geometry, list: ExtentList): void {
  const offsetBitsInHigh = 62 - (geometry.clusterBits - 8) - 32; // 17 to 29
  const fields = high & 0x3fff_ffff;
  const hostHigh = fields & (2 ** offsetBitsInHigh - 1);
  const host = hostHigh * TWO_32 + low;
  if (hostHigh > MAX_HIGH_HALF) {
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", `${describe(offset, host)}, which exceeds the limit of 2^53 - 1`);
  }
  if (host >= geometry.hostEnd) {
    throw new FormatError(
      "FORMAT_CORRUPT",
      `${describe(offset, host)}, beyond the end of the file at ${hex(geometry.hostEnd)}`,
      { remedy: REMEDY.truncatedOrCorrupt },
    );
  }
  const sectors = (fields >>> offsetBitsInHigh) + 1;
  list.addEncoded(offset, geometry.clusterSize, {
    encoding: geometry.encoding,
    offset: host,
    length: sectors * SECTOR - (host % SECTOR),
    decodedLength: geometry.clusterSize,
    skip: 0,
  });
}

function describe(offset: number, host: number): string {
  return `the compressed cluster at virtual offset ${hex(offset)} starts at ${hex(host)}`;
}
