/**
 * decant upload-proxy: the server that takes uploads from clients and forwards them to workers.
 */
import type { Command } from "commander";
import { ApiClient } from "../controller/kube/api-client.ts";
import { connect } from "../controller/kube/cluster.ts";
import { openControllerLog } from "../controller/kube/log.ts";
import { runUploadProxy } from "../controller/server/upload-proxy/upload-proxy.ts";
import { EXIT_OK } from "../importer/contract/outcome.ts";
import { TLS_DIRECTORY, TRANSFER_PORT } from "../importer/contract/transfer.ts";
import { HELP_SHOWN, newCommand, parseCommand, secondsArgument } from "./options/command-line.ts";
import type { CommandIo } from "./output/command-io.ts";
import { redirectWarnings } from "./output/process-warnings.ts";

const HELP = `deploy/upload-proxy.yaml runs it. Certificates and keys are reloaded when their files change.
After SIGTERM it exits when the running uploads have ended; the pod's terminationGracePeriodSeconds limits that.
`;

const EXIT_FAILED = 1;

/** Below the 60 s after which `decant upload` and many ingresses give up on a silent request. */
const WORKER_WAIT_SECONDS = 45;

interface ProxyFlags {
  readonly port: number;
  readonly probePort?: number;
  readonly workerPort: number;
  readonly workerWait: number;
  readonly tlsDir: string;
  readonly servingDir: string;
  readonly kubeconfig?: string;
}

export function define(io: CommandIo): Command {
  return newCommand("upload-proxy", "Forwards uploads from clients to upload workers.", HELP, io)
    .option("--port <port>", "port to listen on", Number, TRANSFER_PORT)
    .option("--probe-port <port>", "plain HTTP port of /healthz, /readyz and /metrics (default: not served)", Number)
    .option("--worker-port <port>", "port of upload workers", Number, TRANSFER_PORT)
    .option(
      "--worker-wait <seconds>",
      "how long to hold a request while its worker starts",
      secondsArgument("--worker-wait"),
      WORKER_WAIT_SECONDS,
    )
    .option("--tls-dir <directory>", "directory with tls.key, tls.crt, ca.crt and token.pub", TLS_DIRECTORY)
    .option(
      "--serving-dir <directory>",
      "optional directory with your own tls.key and tls.crt to serve to clients",
      "/etc/serving-tls",
    )
    .option("--kubeconfig <file>", "kubeconfig file, for running outside the cluster");
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const command = define(io);
  if (parseCommand(command, args) === HELP_SHOWN) return EXIT_OK;

  const { kubeconfig = io.env["KUBECONFIG"], ...flags } = command.opts<ProxyFlags>();
  const log = openControllerLog({ verbosity: 0, write: (line) => io.stderr.write(line), now: () => new Date() });
  using _ = redirectWarnings((fields) => log.warn("Node.js warning", fields));
  try {
    const connection = await connect({ kubeconfig, env: io.env });
    for (const text of connection.warnings ?? []) log.warn(text);
    const api = new ApiClient(connection);
    await runUploadProxy({ ...flags, api, log, signal: io.signal });
    return EXIT_OK;
  } catch (error) {
    log.error("the upload proxy failed", { error });
    return EXIT_FAILED;
  }
}
