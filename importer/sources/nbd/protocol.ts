/**
 * NBD protocol constants, named as in the specification, and encoders for fixed-size messages.
 * <https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md>
 */

export const NBDMAGIC = "NBDMAGIC";
export const IHAVEOPT = "IHAVEOPT";
/** Takes the place of IHAVEOPT in an oldstyle greeting. */
export const CLISERV_MAGIC = "\0\0\x42\x02\x81\x86\x12\x53";

export const FLAG_FIXED_NEWSTYLE = 1;
export const FLAG_NO_ZEROES = 2;

export const OPT_EXPORT_NAME = 1;
export const OPT_ABORT = 2;
export const OPT_LIST = 3;
export const OPT_STARTTLS = 5;
export const OPT_GO = 7;
export const OPT_STRUCTURED_REPLY = 8;
export const OPT_SET_META_CONTEXT = 10;

export const OPT_REPLY_MAGIC = 0x0003_e889_0455_65a9n;
export const REP_ACK = 1;
export const REP_SERVER = 2;
export const REP_INFO = 3;
export const REP_META_CONTEXT = 4;
export const REP_ERR_UNSUP = 0x8000_0001;
export const REP_ERR_TLS_REQD = 0x8000_0005;
export const REP_ERR_UNKNOWN = 0x8000_0006;
/** This bit makes a reply an error. */
export const REP_FLAG_ERROR = 0x8000_0000;

export const INFO_EXPORT = 0;
export const INFO_BLOCK_SIZE = 3;

const REQUEST_MAGIC = 0x2560_9513;
export const CMD_READ = 0;
export const CMD_DISC = 2;
export const CMD_BLOCK_STATUS = 7;

export const SIMPLE_REPLY_MAGIC = 0x6744_6698;
export const STRUCTURED_REPLY_MAGIC = 0x668e_33ef;
export const REPLY_FLAG_DONE = 1;
export const REPLY_TYPE_NONE = 0;
export const REPLY_TYPE_OFFSET_DATA = 1;
export const REPLY_TYPE_OFFSET_HOLE = 2;
export const REPLY_TYPE_BLOCK_STATUS = 5;
/** This bit makes a chunk an error. */
export const REPLY_TYPE_ERROR = 0x8000;

export const STATE_ZERO = 2;

/** Encodes a handshake option. */
export function optionRequest(option: number, data: Buffer): Buffer {
  const head = Buffer.alloc(16);
  head.write(IHAVEOPT, "latin1");
  head.writeUInt32BE(option, 8);
  head.writeUInt32BE(data.length, 12);
  return Buffer.concat([head, data]);
}

/** Encodes a length-prefixed string. */
export function lengthAnd(text: string): Buffer {
  const bytes = Buffer.from(text);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
}

export function commandRequest(command: number, cookie: number, offset: number, length: number): Buffer {
  const request = Buffer.allocUnsafe(28).fill(0);
  request.writeUInt32BE(REQUEST_MAGIC, 0);
  request.writeUInt16BE(command, 6);
  request.writeUInt32BE(cookie, 12);
  request.writeBigUInt64BE(BigInt(offset), 16);
  request.writeUInt32BE(length, 24);
  return request;
}
