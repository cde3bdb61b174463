/**
 * Paths inside a container image. They are relative to its root, and cannot escape it.
 */

/** Normalizes a path to the form `a/b`, which is empty for the root. `..` cannot leave the root. */
export function imagePath(name: string): string {
  const parts: string[] = [];
  for (const part of name.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return parts.join("/");
}

/**
 * Resolves a symbolic link's target.
 * @param path the path of the link itself
 */
export function linkTarget(path: string, link: string): string {
  return imagePath(link.startsWith("/") ? link : `${folderOf(path)}/${link}`);
}

/** Empty for an entry in the root. */
export function folderOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

export function baseOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Whether `path` is inside `folder`. The root, which is the empty string, contains every path but itself. */
export function isBelow(path: string, folder: string): boolean {
  return folder === "" ? path !== "" : path.startsWith(`${folder}/`);
}
