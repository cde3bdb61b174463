/**
 * The NBD handshake. It starts TLS if that is asked for, negotiates structured replies and block status if the server
 * supports them, and then selects the export. Older servers get the older forms of the handshake.
 */
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { SourceError } from "../../errors.ts";
import { CLIENT_REMEDY } from "../../http/failure.ts";
import { plainText } from "../../network/redact.ts";
import * as nbd from "./protocol.ts";
import type { Wire, WireTls } from "./wire.ts";

export interface Export {
  /** The export's size in bytes. */
  readonly size: number;
  /**
   * Requests must be aligned to `blockSize`, and no longer than `maxReadLength`, which is a multiple of `blockSize`.
   */
  readonly blockSize: number;
  readonly maxReadLength: number;
  readonly isStructured: boolean;
  /** The ID of the base:allocation context, if the server has one. */
  readonly allocation: number | undefined;
}

/** The length limit for an option reply. Real replies are shorter than 100 bytes. */
const MAX_REPLY_LENGTH = 64 * 1024;

/** The limit on replies to one option. Real servers send four replies, or one for each export. */
const MAX_REPLIES = 256;

/**
 * A server that states no limit accepts requests of up to `DEFAULT_MAX_PAYLOAD` bytes. A stated limit must be at least
 * `LOWEST_MAX_PAYLOAD`.
 */
const DEFAULT_MAX_PAYLOAD = 32 * 1024 * 1024;
const LOWEST_MAX_PAYLOAD = 512;

/** The largest minimum block size that a server may state. */
export const MAX_BLOCK_SIZE = 64 * 1024;

/** The zero padding that ends an oldstyle or OPT_EXPORT_NAME handshake, unless FLAG_NO_ZEROES was negotiated. */
const PADDING_LENGTH = 124;

const DEFAULTS = { blockSize: 1, maxReadLength: DEFAULT_MAX_PAYLOAD, isStructured: false, allocation: undefined };

const NO_DATA = Buffer.alloc(0);

const ALLOCATION = "base:allocation";

/**
 * @param tls if set, a server without TLS is refused before it learns the export's name
 * @throws SourceError SOURCE_NOT_FOUND if the server has no such export, SOURCE_TLS, SOURCE_UNAVAILABLE
 */
export async function handshake(wire: Wire, name: string, tls?: WireTls): Promise<Export> {
  const greeting = (await wire.read(16)).toString("latin1");
  if (greeting === nbd.NBDMAGIC + nbd.CLISERV_MAGIC) {
    if (tls !== undefined) throw lacksTls(wire);
    if (name === "") return { ...DEFAULTS, size: sizeIn(wire, await wire.read(12 + PADDING_LENGTH), 0) };
    throw new SourceError("SOURCE_NOT_FOUND", `${wire.name} is an oldstyle server, whose only export has no name`, {
      remedy: "Leave the name out of the URI.",
    });
  }
  if (greeting !== nbd.NBDMAGIC + nbd.IHAVEOPT) throw wire.violation("invalid greeting");
  const flags = (await wire.read(2)).readUInt16BE(0) & (nbd.FLAG_FIXED_NEWSTYLE | nbd.FLAG_NO_ZEROES);
  wire.write(Buffer.of(0, 0, 0, flags));
  // A server without FLAG_FIXED_NEWSTYLE may close the connection on any option other than OPT_EXPORT_NAME.
  if ((flags & nbd.FLAG_FIXED_NEWSTYLE) === 0) {
    if (tls !== undefined) throw lacksTls(wire);
    return { ...DEFAULTS, size: await exportName(wire, name, flags) };
  }
  try {
    if (tls !== undefined) await startTls(wire, tls);
    const { refusal } = await sendOption(wire, nbd.OPT_STRUCTURED_REPLY, NO_DATA).catch((error: unknown) => {
      throw tls === undefined ? error : asRefusedClient(error);
    });
    const isStructured = refusal === undefined;
    const allocation = isStructured ? await negotiateBlockStatus(wire, name) : undefined;
    const found = (await go(wire, name)) ?? { size: await exportName(wire, name, flags) };
    return { ...DEFAULTS, ...found, isStructured, allocation };
  } catch (error) {
    // Send OPT_ABORT, because a server logs an error if the connection just ends.
    if (error instanceof SourceError && error.context.reply !== undefined)
      wire.close(nbd.optionRequest(nbd.OPT_ABORT, NO_DATA));
    throw error;
  }
}

async function startTls(wire: Wire, tls: WireTls): Promise<void> {
  const { refusal } = await sendOption(wire, nbd.OPT_STARTTLS, NO_DATA);
  if (refusal !== undefined) throw lacksTls(wire, refusal.type);
  await wire.startTls(tls);
}

function lacksTls(wire: Wire, reply?: number): SourceError {
  return new SourceError("SOURCE_TLS", `${wire.name} does not offer TLS`, {
    remedy: "Enable TLS on the server, or connect unencrypted with nbd instead of nbds.",
    context: reply === undefined ? {} : { reply },
  });
}

/** A server checks the client's certificate after the handshake, and can refuse it only by closing the connection. */
function asRefusedClient(error: unknown): unknown {
  if (!(error instanceof SourceError) || error.code !== "SOURCE_TRUNCATED") return error;
  return new SourceError("SOURCE_TLS", `${error.message} after the TLS handshake`, {
    remedy: CLIENT_REMEDY,
    context: { isClosed: true },
  });
}

async function negotiateBlockStatus(wire: Wire, name: string): Promise<number | undefined> {
  const queries = Buffer.concat([nbd.lengthAnd(name), Buffer.from([0, 0, 0, 1]), nbd.lengthAnd(ALLOCATION)]);
  const { replies } = await sendOption(wire, nbd.OPT_SET_META_CONTEXT, queries);
  const found = replies.find(
    ({ type, data }) => type === nbd.REP_META_CONTEXT && data.toString("latin1", 4) === ALLOCATION,
  );
  return found?.data.readUInt32BE(0);
}

/** Selects the export with OPT_GO. @returns undefined if the server does not support that option */
async function go(wire: Wire, name: string): Promise<Pick<Export, "size" | "blockSize" | "maxReadLength"> | undefined> {
  const request = Buffer.concat([nbd.lengthAnd(name), Buffer.from([0, 1, 0, nbd.INFO_BLOCK_SIZE])]);
  const { replies, refusal } = await sendOption(wire, nbd.OPT_GO, request);
  if (refusal?.type === nbd.REP_ERR_UNSUP) return undefined;
  if (refusal !== undefined) {
    const words = refusal.data.length === 0 ? "" : `: ${plainText(refusal.data.toString())}`;
    const isUnknown = refusal.type === nbd.REP_ERR_UNKNOWN;
    const others = isUnknown ? await listExports(wire) : [];
    throw new SourceError(isUnknown ? "SOURCE_NOT_FOUND" : "SOURCE_UNAVAILABLE", `${refused(wire, name)}${words}`, {
      ...(others.length > 0 && { remedy: `Put one of its exports into the URI's path: ${listed(others)}.` }),
      context: { reply: refusal.type },
    });
  }
  const infoOf = (kind: number, length: number): Buffer | undefined =>
    replies.find(({ type, data }) => type === nbd.REP_INFO && data.length === length && data.readUInt16BE(0) === kind)
      ?.data;
  const [info, sizes] = [infoOf(nbd.INFO_EXPORT, 12), infoOf(nbd.INFO_BLOCK_SIZE, 14)];
  if (info === undefined) throw wire.violation("the export size is missing");
  const [blockSize, most] = [sizes?.readUInt32BE(2) || 1, sizes?.readUInt32BE(10) ?? DEFAULT_MAX_PAYLOAD];
  if (MAX_BLOCK_SIZE % blockSize !== 0) throw wire.violation(`the minimum block size ${blockSize} is invalid`);
  if (most < Math.max(blockSize, LOWEST_MAX_PAYLOAD))
    throw wire.violation(`the maximum block size ${most} is too small`);
  return { size: sizeIn(wire, info, 2), blockSize, maxReadLength: most - (most % blockSize) };
}

/**
 * Selects the export with the older OPT_EXPORT_NAME, which a server can refuse only by closing the connection.
 * @returns the export's size
 */
async function exportName(wire: Wire, name: string, flags: number): Promise<number> {
  wire.write(nbd.optionRequest(nbd.OPT_EXPORT_NAME, Buffer.from(name)));
  try {
    return sizeIn(wire, await wire.read(10 + ((flags & nbd.FLAG_NO_ZEROES) === 0 ? PADDING_LENGTH : 0)), 0);
  } catch (error) {
    if (!(error instanceof SourceError) || error.code !== "SOURCE_TRUNCATED") throw error;
    throw new SourceError("SOURCE_NOT_FOUND", `${refused(wire, name)} by closing the connection`);
  }
}

/** The names are needed only for an error message, so a failure just yields an empty list. */
async function listExports(wire: Wire): Promise<string[]> {
  const { replies = [] } = (await sendOption(wire, nbd.OPT_LIST, NO_DATA).catch(() => undefined)) ?? {};
  return replies
    .filter(({ type, data }) => type === nbd.REP_SERVER && data.length >= 4)
    .map(({ data }) => data.toString("utf8", 4, 4 + data.readUInt32BE(0)));
}

function refused(wire: Wire, name: string): string {
  return `${wire.name} refused ${name === "" ? "the default export" : `the export ${quoted(name)}`}`;
}

function sizeIn(wire: Wire, bytes: Buffer, at: number): number {
  const size = bytes.readBigUInt64BE(at);
  if (size > BigInt(Number.MAX_SAFE_INTEGER)) throw wire.violation(`the export size ${size} is too large`);
  return Number(size);
}

interface Reply {
  readonly type: number;
  readonly data: Buffer;
}

/** Sends an option, and collects its replies up to the acknowledgement or an error. */
async function sendOption(
  wire: Wire,
  option: number,
  data: Buffer,
): Promise<{ readonly replies: readonly Reply[]; readonly refusal: Reply | undefined }> {
  wire.write(nbd.optionRequest(option, data));
  const replies: Reply[] = [];
  while (replies.length < MAX_REPLIES) {
    const head = await wire.read(20);
    const length = head.readUInt32BE(16);
    if (
      head.readBigUInt64BE(0) !== nbd.OPT_REPLY_MAGIC ||
      head.readUInt32BE(8) !== option ||
      length > MAX_REPLY_LENGTH
    ) {
      throw wire.violation("invalid option reply");
    }
    const reply = { type: head.readUInt32BE(12), data: await wire.read(length) };
    if (reply.type === nbd.REP_ACK) return { replies, refusal: undefined };
    if (reply.type === nbd.REP_ERR_TLS_REQD)
      throw new SourceError("SOURCE_TLS", `${wire.name} requires TLS`, {
        remedy: "Begin the URI with nbds instead of nbd.",
        context: { reply: reply.type },
      });
    if (reply.type >= nbd.REP_FLAG_ERROR) return { replies, refusal: reply };
    if (reply.type === nbd.REP_META_CONTEXT && length < 4) throw wire.violation("meta context reply without an ID");
    replies.push(reply);
  }
  throw wire.violation("too many replies to an option");
}
