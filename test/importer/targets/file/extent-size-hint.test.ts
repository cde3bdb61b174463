import assert from "node:assert/strict";
import { it } from "node:test";
import { GIB, KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { chooseHint } from "../../../../importer/targets/file/extent-size-hint.ts";

const ROOM_FOR_ONE = { inherited: 0, isXfs: true, free: 11 * GIB, mostSpace: 10 * GIB };

for (const [title, facts, hint] of [
  ["1 MiB if the full disk fits", {}, MIB],
  ["none without a margin", { free: 10 * GIB }, 0],
  ["none for a disk of unknown size", { mostSpace: Infinity }, 0],
  ["none on other filesystems", { isXfs: false }, 0],
  ["none under a quota", { hasQuota: true }, 0],
  ["none for shared blocks", { reflinks: true }, 0],
  ["none if a replacement would not fit", { mayRepeat: true }, 0],
  ["1 MiB if a replacement fits too", { mayRepeat: true, free: 21 * GIB }, MIB],
  ["1 MiB if the old disk makes room for a replacement", { mayRepeat: true, old: { hint: 0, space: 10 * GIB } }, MIB],
  ["none if the disk fits only once the old one is gone", { free: GIB, old: { hint: MIB, space: 30 * GIB } }, 0],
  ["the replaced file's before the directory's", { inherited: KIB, old: { hint: 4 * MIB, space: 0 } }, 4 * MIB],
  ["the directory's, even without room", { inherited: 64 * KIB, free: 0 }, 64 * KIB],
  ["the user's, even without room", { asked: 2 * MIB, free: 0 }, 2 * MIB],
  ["none if the user says so, despite the directory's", { asked: 0, inherited: MIB }, 0],
])
  it(`the extent size hint is ${title as string}`, () => assert.equal(chooseHint({ ...ROOM_FOR_ONE, ...facts }), hint));
