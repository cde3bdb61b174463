/**
 * Advice for the failures that the program around decant causes.
 */
import { isError } from "../../formats/errors.ts";

/** Each pattern is matched against an error's code and message, as Node.js or a bundler gives them. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [/^ERR_ACCESS_DENIED /, "Run Node.js without --permission: its permission model forbids flushing a disk."],
  [
    /^(?:ERR_)?MODULE_NOT_FOUND |^ERR_INVALID_ARG_VALUE .*file URL|^ Dynamic require of /,
    "decant needs its own files in node_modules: keep it external in a bundle, and set Yarn's nodeLinker to node-modules.",
  ],
  [/^ERR_WORKER_INIT_FAILED /, "Check the limits on processes and open files."],
];

const MAX_CAUSES = 8;

/** Looks at the error and its causes. */
export function hostRemedy(error: unknown, depth = 0): string | undefined {
  if (!isError(error) || depth > MAX_CAUSES) return undefined;
  const text = `${(error as NodeJS.ErrnoException).code ?? ""} ${error.message}`;
  return REMEDIES.find(([pattern]) => pattern.test(text))?.[1] ?? hostRemedy(error.cause, depth + 1);
}
