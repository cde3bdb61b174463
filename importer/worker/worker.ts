/**
 * What every program of a worker pod gets from its process.
 */
import type { Budget } from "../../formats/codecs/budget.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { Environment } from "../contract/config.ts";
import type { Log } from "./log.ts";
import type { Mode } from "./modes/mode.ts";
import type { WorkerPaths } from "./paths.ts";

export interface Worker {
  readonly mode: Mode;
  readonly env: Environment;
  readonly paths: WorkerPaths;
  readonly log: Log;
  /** Aborted by a termination signal. */
  readonly signal: AbortSignal;
  /** The machine's resources for the engine. */
  readonly engine: Budget & { readonly decoders: DecoderChoice };
}
