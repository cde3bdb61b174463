/**
 * The warnings about a raw disk that its content and length give, for a file and for a stream.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Warning } from "../../formats/disk-format.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MIB, SECTOR } from "../../formats/helpers/bytes.ts";
import { isShortHtmlPage } from "../../formats/identify/html-page.ts";
import { cutWarnings, hasShortFooter, shiftWarnings, type DiskFacts } from "../../formats/identify/whole-disk.ts";
import { readPartitionTable } from "../../formats/partitions/partition-table.ts";
import { readVolumes } from "../../formats/partitions/volumes.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { LineFeeds, StreamSurvey } from "../io/stream-survey.ts";
import { withTailCheck } from "../io/tail-stream.ts";
import type { Warnings } from "../warnings.ts";

/** @param head the first VOLUME_PROBE_LENGTH bytes, as in all functions here */
export async function rawFileWarnings(file: RandomAccess, head: Uint8Array): Promise<Warning[]> {
  const disk = { head, size: file.size, volumes: () => driveParser(readVolumes(head), file) };
  return await warningsOf(disk, () => hasOnlyCrLf(file));
}

/** Adds the warnings at the stream's end. @param size the stream's length, if it is known */
export async function watchRawStream(
  stream: ByteStream,
  head: Uint8Array,
  size: number | undefined,
  warnings: Warnings,
): Promise<ByteStream> {
  // Without partitions, the head is all the evidence, so the target can be spared.
  if (size !== undefined && readPartitionTable(head) === undefined)
    warnings.add(...(await cutWarnings({ head, size, volumes: () => [] })));
  const survey = new StreamSurvey(head);
  const check = async (tail: Uint8Array, length: number): Promise<void> => {
    const disk = { head, size: hasShortFooter(tail) ? length + 1 : length, volumes: () => survey.volumes() };
    warnings.add(...(await warningsOf(disk, () => survey.lineFeeds.seen === "after CR")));
  };
  return withTailCheck(stream, check, (bytes, length) => survey.add(bytes, length));
}

export function webPageWarnings(head: Uint8Array, size: number): Warning[] {
  const message = "the image is a web page; the server may want you to sign in";
  return isShortHtmlPage(head, size) ? [{ code: "RAW_IS_WEB_PAGE", message }] : [];
}

/** A cut explains the length. So each fault has one code, which is all that a user has to accept. */
async function warningsOf(disk: DiskFacts, isTranslated: () => Promise<boolean> | boolean): Promise<Warning[]> {
  const cut = await cutWarnings(disk);
  const isExplained = cut.some(({ severity }) => severity !== "note");
  return disk.size % SECTOR === 0 || isExplained ? cut : [...cut, ...(await shiftWarnings(disk, isTranslated))];
}

async function hasOnlyCrLf(file: RandomAccess): Promise<boolean> {
  const [lineFeeds, buffer] = [new LineFeeds(), new Uint8Array(MIB)];
  for (let offset = 0; offset < file.size && lineFeeds.seen !== "alone"; offset += MIB) {
    lineFeeds.add(buffer.subarray(0, await file.readAt(buffer, offset)));
    // A local read does not yield, and a signal must still end a long search.
    await nextTurn();
  }
  return lineFeeds.seen === "after CR";
}
