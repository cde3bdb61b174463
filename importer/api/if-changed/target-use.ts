/**
 * A file can be in use without being written: as the parent of a stopped VM's overlay, or through a descriptor that a
 * rename would leave on the old file.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { orUndefined } from "../../../formats/helpers/or-undefined.ts";
import { advise } from "../../../formats/remedy.ts";
import { TargetError, UsageError } from "../../errors.ts";
import { OPTION } from "../../options.ts";
import { listOrEmpty } from "../../system/kernel-files.ts";
import { isOpenForWriting } from "../../system/open-elsewhere.ts";
import { isSameStorage } from "../../system/same-storage.ts";
import { childBeside } from "../../unwrap/child-images.ts";

/** @throws UsageError, TargetError TARGET_BUSY */
export async function refuseUsedFile(name: string): Promise<void> {
  const context = { path: name };
  const use = useOf(name);
  if (use !== undefined) {
    const remedy = advise`End that use. With ${OPTION.force} the file is replaced anyway, and later writes to the old one are lost.`;
    throw new TargetError("TARGET_BUSY", `${name} was not replaced, because ${use}`, { remedy, context });
  }
  const child = await childBeside(name);
  if (child === undefined) return;
  const [claim, way] = child.isCertain
    ? ["has", "Give the VM a copy of its own, or convert to another name"]
    : ["cannot be read, and may have", "Convert into a directory without VMs, or let this user read that file"];
  const remedy = advise`${way}. With ${OPTION.force} the file is replaced anyway, which ruins its overlays.`;
  const message = `${name} was not replaced, because ${quoted(path.basename(child.file))} ${claim} it as its parent`;
  throw new UsageError(message, { remedy, context });
}

function useOf(name: string): string | undefined {
  const loop = listOrEmpty("/sys/block").find((device) => {
    const backing = orUndefined(() => fs.readFileSync(`/sys/block/${device}/loop/backing_file`, "utf8"));
    return backing !== undefined && isSameStorage(backing.replace(/\n$/, ""), name);
  });
  if (loop !== undefined) return `it backs /dev/${loop}`;
  return isOpenForWriting(name) ? "another process has it open for writing" : undefined;
}
