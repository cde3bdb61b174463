import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { lzma } from "../../../formats/codecs/lzma.ts";
import { xz } from "../../../formats/codecs/xz/xz.ts";
import { zstd } from "../../../formats/codecs/zstd/zstd.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { CountedInput, readAll, samplePlain } from "../../support/drivers/decode.ts";
import { compressWith } from "../../support/builders/compress.ts";
import { requireTools } from "../../support/tools.ts";

describe("a dictionary of 8 MiB under a hard memory limit", { skip: requireTools("xz", "zstd") }, () => {
  const plain = samplePlain(600_000);
  for (const [codec, ...command] of [
    [xz, "xz", "-T1", "--lzma2=preset=0,dict=8MiB"],
    [lzma, "xz", "--format=lzma", "--lzma1=preset=0,dict=8MiB"],
    [zstd, "zstd", "--long=23"],
  ]) {
    it(`is refused only if it cannot fit and ${codec.name} fills it`, async () => {
      const file = compressWith(...command)(plain);
      const decode = (bestCase, usual) =>
        readAll(codec.decode(new CountedInput(file), { ...DEFAULT_DECODING, dictionaryRoom: { bestCase, usual } }));
      await assert.rejects(decode(500_000, 400_000), { code: "FORMAT_OUT_OF_BOUNDS" });
      assert.ok((await decode(8 * MIB, 400_000)).equals(plain));
      assert.ok((await decode(2 * MIB, MIB)).equals(plain));
    });
  }
});
