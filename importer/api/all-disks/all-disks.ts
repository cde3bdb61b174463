/**
 * convertAllDisks(): writes every disk of an OVA, an OVF or a vSphere VM into a directory.
 */
import { advise, type Audience } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { isDescriptor } from "../../../formats/archives/member-names.ts";
import { asError, UsageError } from "../../errors.ts";
import { Resources } from "../../system/resources.ts";
import { NULL_TARGET } from "../../targets/null.ts";
import { adoptSource, Call, pathOrUrl } from "../call.ts";
import { CONVERT_RULES } from "../check-options.ts";
import { isRemote } from "../convert-one.ts";
import { checkExclusive } from "../exclusive-options.ts";
import type { AllDisksOptions, AllDisksResult, ConvertOptions, ImageSource } from "../types.ts";
import { unusedOptionNotes } from "../unused-options.ts";
import { DiskDirectory } from "./disk-directory.ts";
import { convertMachine } from "./machine.ts";
import { enter, withHostRemedy } from "../entry.ts";

/**
 * Converts every disk to `disk1.raw`, `disk2.raw` and so on, in the VM's order, and each CD to `cdrom1.iso` and so on.
 * @throws as `convert`; the error's `context.complete` lists the files that were finished
 */
export async function convertAllDisks(
  source: ImageSource,
  directory: string | URL,
  options: AllDisksOptions = {},
  /** @internal */ to: Audience = "library",
): Promise<AllDisksResult> {
  return await enter(to, options, async (warnings) => {
    await using resources = new Resources();
    const pending = adoptSource(source, resources);
    if (typeof directory !== "string" && !(directory instanceof URL))
      throw new UsageError("the directory must be a path");
    const call = new Call(options, CONVERT_RULES, resources, warnings.scope(), pathOrUrl(directory));
    refuseSingleDiskOptions(options);
    checkExclusive(options, call.follows);
    if (
      typeof pending === "string" &&
      isDescriptor(pending) &&
      (options.checksum ?? options.checksumFile) !== undefined
    ) {
      throw new UsageError("one checksum cannot cover the files of an OVF", {
        remedy: "Omit it: the manifest (.mf) beside the descriptor is verified anyway.",
      });
    }
    using output = new DiskDirectory(pathOrUrl(directory), options, warnings);
    try {
      if (isRemote(pending)) output.check();
      const machine = await call.listDisks(pending);
      if (machine !== undefined) return await convertMachine(pending, machine, output, options);
      const result = await (await import("./ova.ts")).convertOva(pending, call, output, options);
      const target = pathOrUrl(directory) === NULL_TARGET ? "null" : "file";
      call.warnings.add(...unusedOptionNotes(options, { source: pending, wrappers: ["tar"], target }));
      return { ...result, ...call.warnings.shown() };
    } catch (caught) {
      const error = asError(withHostRemedy(caught));
      throw Object.assign(error, {
        context: { ...(error as { context?: object }).context, complete: output.complete },
      });
    }
  });
}

function refuseSingleDiskOptions({ member, size, overlays, resume, unwrap, ifChanged }: ConvertOptions): void {
  const given = [
    [OPTION.member, member !== undefined],
    [OPTION.size, size !== undefined],
    [OPTION.overlay, overlays?.[0] !== undefined],
    [OPTION.resume, resume === true],
    [OPTION.ifChanged, ifChanged === true],
    [OPTION.noUnwrap, unwrap === false],
  ] as const;
  const [flag] = given.find(([, isGiven]) => isGiven) ?? [];
  if (flag !== undefined)
    throw new UsageError(advise`${OPTION.allDisks} and ${flag} are mutually exclusive: ${flag} applies to one disk`);
}
