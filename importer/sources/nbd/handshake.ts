/**
 * The NBD handshake: fixed newstyle negotiation, structured replies and block status if the server supports them, then
 * the export. TLS and oldstyle servers are not supported.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { SourceError } from "../../errors.ts";
import { plainText } from "../../http/redact.ts";
import {
  FLAG_FIXED_NEWSTYLE,
  FLAG_NO_ZEROES,
  IHAVEOPT,
  INFO_BLOCK_SIZE,
  INFO_EXPORT,
  lengthAnd,
  NBDMAGIC,
  OPT_GO,
  OPT_REPLY_MAGIC,
  OPT_SET_META_CONTEXT,
  OPT_STRUCTURED_REPLY,
  optionRequest,
  REP_ACK,
  REP_ERR_TLS_REQD,
  REP_ERR_UNKNOWN,
  REP_FLAG_ERROR,
  REP_INFO,
  REP_META_CONTEXT,
} from "./protocol.ts";
import type { Wire } from "./wire.ts";

export interface Export {
  /** Bytes. */
  readonly size: number;
  readonly maxReadLength: number;
  readonly isStructured: boolean;
  /** The ID of the base:allocation context, if the server has one. */
  readonly allocation: number | undefined;
}

/** The longest option reply. Real ones are below 100 bytes. */
const MAX_REPLY_LENGTH = 64 * 1024;

/** The most replies to one option. Real servers send four. */
const MAX_REPLIES = 64;

/** What every server accepts unless it states a limit, and the lowest limit that it may state. */
const DEFAULT_MAX_PAYLOAD = 32 * 1024 * 1024;
const LOWEST_MAX_PAYLOAD = 512;

const ALLOCATION = "base:allocation";

/** @throws SourceError SOURCE_NOT_FOUND if the server has no such export, SOURCE_UNAVAILABLE */
export async function handshake(wire: Wire, name: string): Promise<Export> {
  const greeting = await wire.read(18);
  if (greeting.toString("latin1", 0, 16) !== NBDMAGIC + IHAVEOPT) throw wire.violation("invalid greeting");
  const flags = greeting.readUInt16BE(16);
  if ((flags & FLAG_FIXED_NEWSTYLE) === 0) throw wire.violation("fixed newstyle negotiation is not supported");
  const answer = Buffer.alloc(4);
  answer.writeUInt32BE(flags & (FLAG_FIXED_NEWSTYLE | FLAG_NO_ZEROES));
  wire.write(answer);
  const isStructured = (await sendOption(wire, OPT_STRUCTURED_REPLY, Buffer.alloc(0))).refusal === undefined;
  const allocation = isStructured ? await negotiateBlockStatus(wire, name) : undefined;
  return { ...(await go(wire, name)), isStructured, allocation };
}

async function negotiateBlockStatus(wire: Wire, name: string): Promise<number | undefined> {
  const queries = Buffer.concat([lengthAnd(name), Buffer.from([0, 0, 0, 1]), lengthAnd(ALLOCATION)]);
  const { replies } = await sendOption(wire, OPT_SET_META_CONTEXT, queries);
  const found = replies.find(
    ({ type, data }) => type === REP_META_CONTEXT && data.toString("latin1", 4) === ALLOCATION,
  );
  return found?.data.readUInt32BE(0);
}

async function go(wire: Wire, name: string): Promise<Pick<Export, "size" | "maxReadLength">> {
  const request = Buffer.concat([lengthAnd(name), Buffer.from([0, 1, 0, INFO_BLOCK_SIZE])]);
  const { replies, refusal } = await sendOption(wire, OPT_GO, request);
  if (refusal !== undefined) {
    const words = refusal.data.length === 0 ? "" : `: ${plainText(refusal.data.toString())}`;
    const code = refusal.type === REP_ERR_UNKNOWN ? "SOURCE_NOT_FOUND" : "SOURCE_UNAVAILABLE";
    const what = name === "" ? "the default export" : `the export ${quoted(name)}`;
    throw new SourceError(code, `${wire.name} refused ${what}${words}`, {
      context: { reply: refusal.type },
    });
  }
  const infoOf = (kind: number, length: number): Reply | undefined =>
    replies.find(({ type, data }) => type === REP_INFO && data.length === length && data.readUInt16BE(0) === kind);
  const info = infoOf(INFO_EXPORT, 12);
  if (info === undefined) throw wire.violation("the export size is missing");
  const size = info.data.readBigUInt64BE(2);
  if (size > BigInt(Number.MAX_SAFE_INTEGER)) throw wire.violation(`the export size ${size} is too large`);
  const maxReadLength = infoOf(INFO_BLOCK_SIZE, 14)?.data.readUInt32BE(10) ?? DEFAULT_MAX_PAYLOAD;
  if (maxReadLength < LOWEST_MAX_PAYLOAD) throw wire.violation(`the maximum block size ${maxReadLength} is too small`);
  return { size: Number(size), maxReadLength };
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
  wire.write(optionRequest(option, data));
  const replies: Reply[] = [];
  while (replies.length < MAX_REPLIES) {
    const head = await wire.read(20);
    const length = head.readUInt32BE(16);
    if (head.readBigUInt64BE(0) !== OPT_REPLY_MAGIC || head.readUInt32BE(8) !== option || length > MAX_REPLY_LENGTH) {
      throw wire.violation("invalid option reply");
    }
    const reply = { type: head.readUInt32BE(12), data: await wire.read(length) };
    if (reply.type === REP_ACK) return { replies, refusal: undefined };
    if (reply.type === REP_ERR_TLS_REQD)
      throw new SourceError("SOURCE_TLS", `${wire.name} requires TLS, which is not supported for NBD`);
    if (reply.type >= REP_FLAG_ERROR) return { replies, refusal: reply };
    if (reply.type === REP_META_CONTEXT && length < 4) throw wire.violation("meta context reply without an ID");
    replies.push(reply);
  }
  throw wire.violation("too many replies to an option");
}
