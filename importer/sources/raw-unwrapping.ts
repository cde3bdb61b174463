/**
 * What to unwrap of a source that the user has called raw. Its first bytes may be a guest's, so they must not decide.
 */
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { isNamedAsWrapped } from "../../formats/wrappers.ts";
import { PIECE_SUFFIX } from "../io/checksum-list.ts";
import { realPath } from "../system/os-path.ts";
import type { UnwrapOptions } from "../unwrap/unwrap.ts";
import { isLiveDisk } from "./source-facts.ts";
import type { Source } from "./source.ts";
import { isDescriptorPath } from "./standard-input.ts";

type Asked = Pick<UnwrapOptions, "format" | "member">;

export function rawUnwrapping(source: Source, { format, member }: Asked): Pick<UnwrapOptions, "unwrap" | "rawName"> {
  const names = format === "raw" ? namesOf(source) : [];
  if (names.length === 0) return {};
  // Only an archive has members.
  if (member !== undefined) return { rawName: ".tar" };
  return isLiveDisk(source) ? { unwrap: false } : { rawName: names.find(isNamedAsWrapped) ?? "" };
}

/** A link may have the name before /download, or in its query. */
function namesInUrl({ pathname, searchParams }: URL): string[] {
  return /\.(?:raw|img)$/i.test(pathname) ? [] : [pathname.replace(/\/download$/, ""), ...[...searchParams].flat()];
}

/** The name as given, and after links or redirects. None for a stream or a container image. */
function namesOf(source: Source): string[] {
  const { path, file, pieces, download } = source;
  // A hypervisor says itself how it sends a disk.
  if (download !== undefined && !isLiveDisk(source)) {
    const { first, current } = download.file.location;
    const name = [first, current].flatMap(namesInUrl).find(isNamedAsWrapped) ?? "";
    // Any suffix allows one more wrapper.
    return [/gzip|zstd/i.test(download.contentEncoding ?? "") ? `${name}.gz` : name];
  }
  if (path === undefined || file === undefined || isDescriptorPath(path)) return [];
  const names = [path, orUndefined(() => realPath(path)) ?? path];
  // wget numbers a second download.
  return names.map((name) => name.replace(pieces === undefined ? /\.\d+$/ : PIECE_SUFFIX, ""));
}
