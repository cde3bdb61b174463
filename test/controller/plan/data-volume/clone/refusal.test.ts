import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hasLastingRefusal, refusalCode } from "../../../../../controller/plan/data-volume/clone/refusal.ts";

const answer = (...codes) =>
  `failed to provision volume: ${codes.map((code) => `rpc error: code = ${code} desc = `).join("")}no`;

describe("a driver's refusal", () => {
  for (const [codes, expected] of [
    [["NotFound"], "NotFound"],
    [["Internal", "DeadlineExceeded"], "Internal"],
    [["Aborted", "InvalidArgument"], undefined],
    [["Unavailable", "NotFound"], undefined],
    [[], undefined],
  ] as const)
    it(`is ${expected} for the codes [${codes.join(", ")}]`, () => {
      assert.equal(refusalCode(answer(...codes)), expected);
    });

  for (const [codes, refusedForMs, lasts] of [
    [["InvalidArgument"], 0, true],
    [["Internal", "InvalidArgument"], 0, false],
    [["NotFound"], 29_000, false],
    [["NotFound"], 30_000, true],
  ] as const)
    it(`${lasts ? "lasts" : "may pass"} after ${refusedForMs} ms of ${codes.join(" around ")}`, () => {
      const claim = { metadata: { name: "tmp" }, status: { phase: "Pending" } };
      const pending = { claim: "tmp", isWarning: true, message: answer(...codes), refusedForMs };
      assert.equal(hasLastingRefusal(claim, { pending }), lasts);
    });
});
