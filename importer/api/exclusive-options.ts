/**
 * The options of convert() that cannot be combined.
 */
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { UsageError } from "../errors.ts";
import { chooseOutput } from "../targets/output/output.ts";
import type { ConvertOptions } from "./types.ts";

/** @throws UsageError */
export function checkExclusive(options: ConvertOptions, follows: boolean): void {
  const onlyRaw = [
    [OPTION.reflink, options.reflink],
    ["preallocation", (options.preallocate ?? "off") !== "off"],
  ] as const;
  const [refused] = onlyRaw.find(([, isSet]) => isSet === true) ?? [];
  const { format } = chooseOutput(options);
  if (format.layout.kind !== "flat" && refused !== undefined) {
    throw new UsageError(advise`${refused} is not supported for ${format.name} output`, {
      remedy: "Omit it, or write a raw disk.",
    });
  }
  const needsFlush = (["direct", "verify", "resume", "ifChanged"] as const).find((key) => options[key] === true);
  if (options.flush === false && needsFlush !== undefined) {
    throw new UsageError(
      advise`${OPTION.noFlush} and ${OPTION[needsFlush]} are mutually exclusive: ${OPTION[needsFlush]} needs the data on the storage`,
    );
  }
  if (options.reflink === true && (options.preallocate ?? "off") !== "off") {
    throw new UsageError(
      advise`${OPTION.reflink} and ${OPTION.preallocate} are mutually exclusive: shared blocks cannot be preallocated`,
    );
  }
  if (options.checksum !== undefined && options.checksumFile !== undefined) {
    throw new UsageError('the options "checksum" and "checksumFile" are mutually exclusive');
  }
  if (follows && (options.checksum ?? options.checksumFile) !== undefined) {
    throw new UsageError(
      advise`${OPTION.follow} and ${OPTION.checksum} are mutually exclusive: one checksum cannot cover several files`,
    );
  }
  if (options.unwrap === false && options.member !== undefined) {
    throw new UsageError(
      advise`${OPTION.noUnwrap} and ${OPTION.member} are mutually exclusive: a member is part of an archive`,
    );
  }
  if (options.resume === true && options.assumeZero === true) {
    throw new UsageError(
      advise`${OPTION.resume} and ${OPTION.assumeZero} are mutually exclusive: an interrupted run leaves data on the device`,
    );
  }
}
