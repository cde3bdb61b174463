/**
 * A POSIX access ACL in the form of its extended attribute (linux/posix_acl_xattr.h, acl(5)).
 */

export const POSIX_ACL = "system.posix_acl_access";

const VERSION = 2;
const HEADER_LENGTH = 4;
const ENTRY_LENGTH = 8;
const TAG = { owner: 0x01, user: 0x02, ownGroup: 0x04, group: 0x08, mask: 0x10, other: 0x20 } as const;
const NO_ID = 0xffff_ffff;

interface Entry {
  readonly tag: number;
  readonly bits: number;
  readonly id?: number;
}

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** The minimal ACL that is equivalent to `mode`. Setting it removes any other ACL from a file. */
export function aclOfMode(mode: number): Buffer {
  return encode([TAG.other, TAG.ownGroup, TAG.owner].map((tag, at) => ({ tag, bits: (mode >> (3 * at)) & 7 })));
}

/** Adapts an ACL to a new owner or group. The old owner and group get named entries, so they keep their access. */
export function aclForOwner(acl: Buffer, from: Owner, to: Owner): Buffer {
  const stored = decode(acl);
  const bitsOf = (wanted: number): number => stored.find(({ tag }) => tag === wanted)?.bits ?? 7;
  const named = (wanted: number): Map<number | undefined, number> =>
    new Map(stored.filter(({ tag }) => tag === wanted).map(({ id, bits }) => [id, bits & bitsOf(TAG.mask)]));
  const [users, groups] = [named(TAG.user), named(TAG.group)];
  let ownGroup = bitsOf(TAG.ownGroup) & bitsOf(TAG.mask);
  if (from.uid !== to.uid) users.set(from.uid, bitsOf(TAG.owner));
  if (from.gid !== to.gid) {
    groups.set(from.gid, ownGroup | (groups.get(from.gid) ?? 0));
    // The new owning group gets only the rights that both "other" and every named group have, so that none of its
    // members gains access.
    ownGroup = groups.values().reduce((all, bits) => all & bits, bitsOf(TAG.other));
  }
  const masked = [
    { tag: TAG.ownGroup, bits: ownGroup },
    ...users.entries().map(([id = NO_ID, bits]) => ({ tag: TAG.user, id, bits })),
    ...groups.entries().map(([id = NO_ID, bits]) => ({ tag: TAG.group, id, bits })),
  ];
  const mask = { tag: TAG.mask, bits: masked.reduce((all, { bits }) => all | bits, 0) };
  return encode([...masked, mask, ...stored.filter(({ tag }) => tag === TAG.owner || tag === TAG.other)]);
}

function decode(acl: Buffer): Entry[] {
  const entries = [];
  for (let at = HEADER_LENGTH; at + ENTRY_LENGTH <= acl.length; at += ENTRY_LENGTH)
    entries.push({ tag: acl.readUInt16LE(at), bits: acl.readUInt16LE(at + 2), id: acl.readUInt32LE(at + 4) });
  return entries;
}

function encode(entries: readonly Entry[]): Buffer {
  const acl = Buffer.alloc(HEADER_LENGTH + entries.length * ENTRY_LENGTH);
  let at = acl.writeUInt32LE(VERSION);
  for (const { tag, bits, id = NO_ID } of entries.toSorted((a, b) => a.tag - b.tag || (a.id ?? 0) - (b.id ?? 0)))
    at = acl.writeUInt32LE(id, acl.writeUInt16LE(bits, acl.writeUInt16LE(tag, at)));
  return acl;
}
