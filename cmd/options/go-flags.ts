/**
 * Parses the worker's flags in Go's syntax, as CDI's importer does: `-name=value`, `--name value`, `-switch`. CDI's
 * controller may set the pod's arguments, so its logging flags are accepted; all but the verbosity are ignored.
 */
import { UsageError } from "../../importer/errors.ts";

export interface WorkerFlags {
  readonly verbosity: number;
  readonly explain: boolean;
  readonly help: boolean;
  readonly standalone?: { readonly force: boolean };
}

const SWITCHES = [
  "add_dir_header",
  "alsologtostderr",
  "explain",
  "h",
  "help",
  "logtostderr",
  "one_output",
  "skip_headers",
  "skip_log_headers",
];
const WITH_VALUE = ["log_backtrace_at", "log_dir", "log_file", "log_file_max_size", "stderrthreshold", "v", "vmodule"];

const TRUE = ["", "1", "t", "T", "true", "TRUE", "True"];

/** @throws UsageError (exit 2) for an unknown flag or an invalid value */
export function parseGoFlags(args: readonly string[]): WorkerFlags {
  const given = readGoFlags(args, [], ["standalone", "force"]);
  const [standalone, force] = [isOn(given, "standalone"), isOn(given, "force")];
  // Taking a value such as "yes" for false would choose the rules that delete an existing disk.
  if (!standalone && given.has("standalone")) throw new UsageError("--standalone takes no value");
  if (force && !standalone) throw new UsageError("--force needs --standalone");
  return { ...workerFlags(given), ...(standalone && { standalone: { force } }) };
}

/**
 * @param more the names of further flags that take a value
 * @param switches the names of further flags that take none
 * @throws UsageError
 */
export function readGoFlags(
  args: readonly string[],
  more: readonly string[] = [],
  switches: readonly string[] = [],
): ReadonlyMap<string, string> {
  const given = new Map<string, string>();
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const [, name = "", , value] = /^--?([a-z][a-z_]*)(=(.*))?$/is.exec(arg) ?? [];
    if ([...SWITCHES, ...switches].includes(name)) given.set(name, value ?? "");
    else if ([...WITH_VALUE, ...more].includes(name)) given.set(name, value ?? rest.shift() ?? missing(name));
    else throw new UsageError(`flag provided but not defined: ${arg.slice(0, 100)}`);
  }
  return given;
}

export function workerFlags(given: ReadonlyMap<string, string>): WorkerFlags {
  return {
    verbosity: readVerbosity(given.get("v")),
    explain: isOn(given, "explain"),
    help: isOn(given, "help") || isOn(given, "h"),
  };
}

function isOn(given: ReadonlyMap<string, string>, name: string): boolean {
  return TRUE.includes(given.get(name) ?? "false");
}

function readVerbosity(text: string | undefined): number {
  if (text === undefined) return 0;
  if (!/^\d{1,6}$/.test(text))
    throw new UsageError(`invalid verbosity -v=${text.slice(0, 100)}: expected a non-negative integer`);
  return Number(text);
}

function missing(name: string): never {
  throw new UsageError(`flag needs an argument: -${name}`);
}
