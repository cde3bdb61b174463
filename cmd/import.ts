/**
 * decant import: the program of an importer pod. It is configured by the environment, and reports through the
 * termination message, the exit status, a metrics endpoint and the log.
 */
import { runWorker } from "../importer/worker/run-worker.ts";
import { standalone } from "../importer/worker/modes/standalone.ts";
import { EXIT_OK } from "../importer/contract/outcome.ts";
import { explainPhases } from "../importer/phases.ts";
import type { CommandIo } from "./output/command-io.ts";
import { parseGoFlags } from "./options/go-flags.ts";
import { processWorker, withoutController } from "./options/process-worker.ts";
import { wrapText } from "./output/wrap-text.ts";

const HELP = `Usage: decant import [--standalone [--force]] [-v=N] [-alsologtostderr] [--explain]

Imports one image into one volume, configured by environment variables. docs/worker.md lists them; these are enough to try it:

  mkdir -p /tmp/volume
  IMPORTER_ENDPOINT=https://example.org/disk.qcow2 \\
    DECANT_DATA_DIR=/tmp/volume decant import --standalone

  --standalone      run without a controller, as in a Job: keep an existing disk, and exit with the codes of convert
  --force           with --standalone, overwrite an existing disk; its contents are lost
  -v=N              log verbosity, 0 to 9
  -alsologtostderr  ignored; the log always goes to standard error
  --explain         print the phases, and after a run the path that it took

Exit codes without --standalone:
  0    finished; the termination message has the result
  1    failed; a restart retries the import
  2    unknown flag
  143  terminated by a signal, after cleanup
`;

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const flags = parseGoFlags(args);
  if (flags.help) {
    io.stdout.write(wrapText(HELP, io.stdout.columns));
    return EXIT_OK;
  }
  if (flags.explain && !flags.standalone && (io.env["IMPORTER_SOURCE"] ?? "") === "") {
    io.stdout.write(`${explainPhases()}\n`);
    return EXIT_OK;
  }
  const worker = flags.standalone
    ? processWorker({ ...io, env: withoutController(io.env) }, flags.verbosity, standalone(flags.standalone.force))
    : processWorker(io, flags.verbosity);
  const { exit, phases } = await runWorker(worker);
  if (flags.explain) io.stdout.write(`${explainPhases(phases)}\n`);
  return exit;
}
