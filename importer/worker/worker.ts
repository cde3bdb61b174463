/**
 * What every program of a worker pod gets from its process.
 */
import type { Budget } from "../../formats/codecs/budget.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { ConvertOptions } from "../api/types.ts";
import type { Environment, ParsedSettings } from "../contract/config.ts";
import type { Log } from "./log.ts";
import type { Mode } from "./modes/mode.ts";
import type { WorkerPaths } from "./paths.ts";

/** A standalone worker's command line, merged with the variables that mean the same. */
export interface WorkerArguments {
  readonly settings: ParsedSettings;
  /** By variable, how the user gave each of `settings`: as a flag, or as that variable. */
  readonly givenAs: ReadonlyMap<string, string>;
  /** The flags, as options of `convert`. Those in `settings.options` take precedence. */
  readonly options: ConvertOptions;
  readonly secrets: readonly string[];
}

export interface Worker {
  readonly mode: Mode;
  readonly env: Environment;
  readonly args?: WorkerArguments;
  readonly paths: WorkerPaths;
  readonly log: Log;
  /** Aborted by a termination signal. */
  readonly signal: AbortSignal;
  /** Calls the listener at each SIGUSR1, until the result is disposed. */
  readonly onProgressRequest?: ((listener: () => void) => Disposable) | undefined;
  /** The machine's resources for the engine. */
  readonly engine: Budget & { readonly decoders: DecoderChoice };
}
