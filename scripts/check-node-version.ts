/**
 * Runs before any other module of the built library, which would fail on an older Node.js with an obscure error.
 */
import { UsageError } from "../importer/errors.ts";

const MIN_MAJOR = 26;

if (Number.parseInt(process.versions.node, 10) < MIN_MAJOR) {
  throw new UsageError(`the decant library needs Node.js ${MIN_MAJOR} or newer; this is ${process.versions.node}`);
}
