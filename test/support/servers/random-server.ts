/**
 * A server's misbehaviour, drawn from a seed: cuts, odd ranges, refusals, redirects, and a file that changes.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Dice } from "../builders/mutated-images.ts";
import type { Fault } from "./misbehaving-server.ts";

export function pick<T>(roll: Dice, choices: readonly T[]): T {
  return choices[roll(choices.length)] as T;
}

/** A server that works. */
export const SOUND = {
  validator: "strong",
  framing: undefined,
  ranges: "whole",
  cuts: [],
  refuses: "nothing",
  redirect: "none",
  changesAfter: Infinity,
} as const;

/** As nginx's limit_req, by count instead of time: after a burst, one request in four is served. */
export const LIMITED = {
  ...SOUND,
  refuses: "requests over a limit",
  refusal: { status: 503 },
  refusesAfter: 6,
} as const;

/** Servers that send both an ETag and a date. */
export const ONE_VALIDATOR_CHANGES = ["only the ETag changes", "only the weak ETag changes", "only the date changes"];

export function drawBehaviour(roll: Dice) {
  const drawn = {
    validator: pick(roll, ["strong", "strong", "strong", "date", "weak", "none", ...ONE_VALIDATOR_CHANGES]),
    framing: pick(roll, [undefined, undefined, undefined, "chunked", "until-closed"] as const),
    ranges: pick(roll, ["whole", "whole", "capped", "capped without a total", "closed only", "ignored"] as const),
    cap: pick(roll, [50_000, 300_000, 2_000_000]),
    /** Request numbers. */
    cuts: Array.from({ length: pick(roll, [0, 0, 1, 3]) }, () => 1 + roll(pick(roll, [1, 3, 8]))),
    refuses: pick(roll, [
      "nothing",
      "nothing",
      "some ranges",
      "later ranges",
      "an expired link",
      "a second connection",
    ] as const),
    refusal: pick<Fault>(roll, [
      { status: 403 },
      { status: 429 },
      { status: 503 },
      { hangsUp: true },
      { stallAfter: 0 },
    ]),
    refusesAfter: 1 + roll(3),
    redirect: pick(roll, ["none", "none", "fixed", "new query", "new path", "latest"] as const),
    /** The request after which the second version is served. */
    changesAfter: pick(roll, [Infinity, Infinity, 1 + roll(4)]),
    /** The second version is written over the first, also under a response that is being sent. */
    isInPlace: false,
    /** A cache fetches the whole file for each request until it has answered a range. */
    isCold: false,
  };
  // Chance rarely gives a cut body of unknown length, or a server good enough for extra connections to be used.
  const themes: readonly Partial<typeof drawn>[] = [
    {},
    { framing: pick(roll, ["chunked", "until-closed"] as const), cuts: [1, ...drawn.cuts] },
    {
      validator: "strong",
      framing: undefined,
      ranges: "whole",
      cuts: [],
      refuses: pick(roll, ["some ranges", "later ranges", "an expired link"] as const),
      refusal: pick(roll, [drawn.refusal, { status: 403 }]),
      refusesAfter: 2 + roll(2),
    },
    pick(roll, [
      { ...SOUND, isCold: roll(2) === 0 },
      {
        ...SOUND,
        refuses: pick(roll, ["one range", "two ranges"]),
        refusal: pick(roll, [{ status: 503 }, { hangsUp: true }]),
      },
      { ...SOUND, changesAfter: 1, isInPlace: true },
    ]),
  ];
  const behaviour = { ...drawn, ...pick(roll, themes) };
  return roll(8) === 0
    ? { ...drawn, ...LIMITED, refusal: { status: pick(roll, [429, 503]) }, refusesAfter: 1 + roll(8) }
    : behaviour;
}

export type Behaviour = ReturnType<typeof drawBehaviour>;

/** Whether every plain GET delivers the file. */
export function servesPlainGets({ cuts }: Behaviour): boolean {
  return cuts.length === 0;
}

/** Whether it serves one version with ranges, and any refusal passes. */
export function isSound(behaviour: Behaviour): boolean {
  const refuses = ["one range", "two ranges"].includes(behaviour.refuses) ? "nothing" : behaviour.refuses;
  return isDeepStrictEqual({ ...behaviour, refuses }, { ...behaviour, ...SOUND });
}

/** How long a caching proxy that lacks the file takes to answer a range. */
const FILL_MS = 30;

export function faultsOf(behaviour: Behaviour, versions: readonly [Buffer, Buffer], roll: Dice) {
  const { redirect, changesAfter, cuts, framing, ranges } = behaviour;
  const used = new Set<string>();
  let first: Socket | undefined;
  let [number, links, rangesOfRun, coldRequests] = [0, 0, 0, 0];
  let isCold = behaviour.isCold;
  const overwritten = behaviour.isInPlace ? Buffer.from(versions[0]) : undefined;
  const fault = (_: number, { url = "", headers, socket }: IncomingMessage): Fault => {
    const version = number >= changesAfter ? 1 : 0;
    if (version === 1) overwritten?.set(versions[1].subarray(0, overwritten.length));
    coldRequests += isCold ? 1 : 0;
    if (url.startsWith("/disk") && redirect !== "none") {
      links += 1;
      const location = {
        fixed: "/file",
        "new query": `/file?${links}`,
        "new path": `/${links}`,
        latest: `/v${version}`,
      };
      return { status: 302, headers: { location: location[redirect] } };
    }
    if (redirect === "latest" && url !== `/v${version}`) return { status: 404 };
    if (redirect.startsWith("new") && used.has(url) && roll(3) === 0) return { status: 403 };
    used.add(url);
    number += 1;
    const isRange = headers.range !== undefined;
    if (!isRange) first = socket;
    rangesOfRun = isRange ? rangesOfRun + 1 : 0;
    // An attempt that insists on ranges is served.
    const isPassing = (count: number) => isRange && rangesOfRun <= count && (count === 1 || number <= 3);
    const isRefused = {
      "one range": isPassing(1),
      "two ranges": isPassing(2),
      nothing: false,
      "requests over a limit": number > behaviour.refusesAfter && number % 4 !== 0,
      "some ranges": isRange && roll(3) === 0,
      "later ranges": isRange && number > behaviour.refusesAfter,
      "an expired link": number > behaviour.refusesAfter,
      "a second connection": socket !== first && first?.readyState === "open",
    }[behaviour.refuses];
    if (isRefused) return behaviour.refusal;
    // Two releases have the same validator, as nginx gives to files of one size and date.
    const file = version === 0 ? (overwritten ?? versions[0]) : versions[1];
    const answer = respond(behaviour, file, redirect === "latest" ? 0 : version, headers);
    if (isCold && isRange) return { ...answer, after: sleep(FILL_MS).then(() => (isCold = false)) };
    if (!cuts.includes(number)) return answer;
    // A client cannot tell a clean close from the end of a body without a length, unless it can ask.
    const canAsk = ranges !== "ignored" && ranges !== "closed only" && behaviour.refuses === "nothing";
    const isTelling = framing !== "until-closed" || (canAsk && changesAfter === Infinity && redirect === "none");
    return { ...answer, cutAfter: roll(answer.bytes?.length ?? 0), resets: !isTelling || roll(2) === 0 };
  };
  return { fault, coldRequests: () => coldRequests };
}

function respond(behaviour: Behaviour, file: Buffer, version: number, asked: IncomingMessage["headers"]): Fault {
  const { validator, ranges, framing, cap } = behaviour;
  const [etag, day] = {
    strong: [`"${version}"`],
    weak: [`W/"${version}"`],
    date: [undefined, 1 + version],
    none: [],
    "only the ETag changes": [`"${version}"`, 1],
    "only the weak ETag changes": [`W/"${version}"`, 1],
    "only the date changes": ['"0"', 1 + version],
  }[validator];
  const date = day && `Wed, 0${day} Jan 2020 00:00:00 GMT`;
  const headers = { etag, "last-modified": date };
  const [, from, last] = /^bytes=(\d+)-(\d*)$/.exec(asked.range ?? "") ?? [];
  const isIgnored = ranges === "ignored" || (ranges === "closed only" && last === "");
  const isCurrent = [undefined, etag, date].includes(asked["if-range"]);
  if (from === undefined || isIgnored || !isCurrent)
    return { bytes: file, headers, ignoresRange: true, ...(framing && { framing }) };
  const start = Number(from);
  if (start >= file.length) return { status: 416, headers: { "content-range": `bytes */${file.length}` } };
  const end = Math.min(
    file.length,
    last === "" ? Infinity : Number(last) + 1,
    start + (ranges.startsWith("capped") ? cap : Infinity),
  );
  const range = `bytes ${start}-${end - 1}/${ranges === "capped without a total" ? "*" : file.length}`;
  return {
    bytes: file.subarray(start, end),
    ignoresRange: true,
    isPartial: true,
    headers: { ...headers, "content-range": range },
  };
}
