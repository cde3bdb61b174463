/**
 * On SMB and FAT the mount decides owner and mode, and attempts to set attributes fail.
 */
import { errnoName } from "../../errors.ts";

const REFUSALS = ["EPERM", "EACCES", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];

/** @returns the errno if the filesystem refuses; other errors are thrown */
export function refusalOf(setAttribute: () => void): string | undefined {
  try {
    setAttribute();
    return undefined;
  } catch (error) {
    const errno = errnoName(error) ?? "";
    if (!REFUSALS.includes(errno)) throw error;
    return errno;
  }
}
