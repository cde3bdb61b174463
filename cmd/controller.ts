/**
 * decant controller: runs the controller in a pod, or outside the cluster with a kubeconfig file. The logic is in
 * controller/.
 */
import { randomBytes } from "node:crypto";
import os from "node:os";
import type { Command } from "commander";
import { ApiClient } from "../controller/kube/api-client.ts";
import { connect, type Connection } from "../controller/kube/cluster.ts";
import { openControllerLog } from "../controller/kube/log.ts";
import { ownImage } from "../controller/kube/own-image.ts";
import { systemClock } from "../controller/kube/queue.ts";
import type { ControllerSettings } from "../controller/plan/common/cluster-facts.ts";
import { runController } from "../controller/run.ts";
import { EXIT_OK } from "../importer/contract/outcome.ts";
import { quantityInBytes } from "../importer/contract/quantity.ts";
import { readRate } from "../importer/contract/shared-options.ts";
import { UsageError } from "../importer/errors.ts";
import { HELP_SHOWN, newCommand, parseCommand } from "./options/command-line.ts";
import type { CommandIo } from "./output/command-io.ts";
import { redirectWarnings } from "./output/process-warnings.ts";
import { report } from "./output/report-error.ts";
import { CommonOption } from "./options/short-help.ts";

const HELP = `Replicas elect a leader through a Lease.

Examples:
  decant controller
  decant controller --kubeconfig ~/.kube/config --namespace decant --worker-image decant:dev -v 1

Environment:
  KUBECONFIG                    the same as --kubeconfig
  DECANT_WORKER_IMAGE           the same as --worker-image
  POD_NAMESPACE, POD_NAME       this pod, whose image workers use by default
  INSTALLER_PART_OF_LABEL       the label app.kubernetes.io/part-of of created objects
  INSTALLER_VERSION_LABEL       the label app.kubernetes.io/version

Exit codes:
  0    stopped by a signal
  1    the Lease was lost, the cluster is unreachable, or another controller is running
  2    usage error
`;

const EXIT_FAILED = 1;
const DEFAULT_NAMESPACE = "decant";
const DEFAULT_METRICS_PORT = 8080;
const PEER_NAMESPACES = "cdi, decant, harvester-system, kubevirt, kubevirt-hyperconverged, openshift-cnv";
const MAX_PORT = 65_535;
const MAX_IMPORTS = 1_000_000;
const MAX_VERBOSITY = 9;
const PULL_POLICIES = ["IfNotPresent", "Always", "Never"];

interface ControllerOptions {
  readonly namespace?: string;
  readonly workerImage?: string;
  readonly imagePullPolicy: string;
  readonly maxImports: string;
  readonly maxImportsPerNode: string;
  readonly maxClones: string;
  readonly maxMeasuredSize: string;
  readonly limitRate?: string;
  readonly uploadScratchSize?: string;
  readonly keepUploadScratch?: true;
  readonly metricsPort: string;
  readonly apiPort?: string;
  readonly peerNamespaces: string;
  readonly restartTerminalErrors?: true;
  readonly allowNodeIdentity?: true;
  readonly kubeconfig?: string;
  readonly verbosity: string;
}

const SHORT_EXAMPLES = ["", "--max-imports 4"];

export function define(io: CommandIo): Command {
  return newCommand("controller", "Runs the Kubernetes controller for DataVolumes.", HELP, io, SHORT_EXAMPLES)
    .optionsGroup("Cluster options:")
    .addOption(new CommonOption("--kubeconfig <file>", "kubeconfig file, for running outside the cluster"))
    .addOption(
      new CommonOption(
        "--namespace <name>",
        `namespace of the Lease (default: the pod's own, else ${DEFAULT_NAMESPACE})`,
        "namespace of the Lease",
      ),
    )
    .option("--peer-namespaces <names>", "stop if CDI or another decant holds a Lease in one of these", PEER_NAMESPACES)
    .optionsGroup("Worker options:")
    .addOption(
      new CommonOption(
        "--worker-image <name>",
        "image of worker pods (default: the pod's own)",
        "image of worker pods; default: the pod's own",
      ),
    )
    .option("--image-pull-policy <policy>", `pull policy of worker pods: ${PULL_POLICIES.join(", ")}`, PULL_POLICIES[0])
    .option("--restart-terminal-errors", "restart importers after errors that a retry cannot fix, as CDI does")
    .option("--allow-node-identity", "let every tenant's S3 and GCS imports use the node's cloud identity")
    .option("--upload-scratch-size <size>", "size of an upload's scratch volume; 0 means none (default: fits the disk)")
    .option("--keep-upload-scratch", "never give an idle upload's scratch volume to a disk that lacks room")
    .optionsGroup("Limits:")
    .addOption(
      new CommonOption(
        "--max-imports <n>",
        "maximum number of importer pods; 0 means unlimited",
        "maximum number of importer pods",
      ).default("0"),
    )
    .option("--max-imports-per-node <n>", "maximum number of importer pods per node; 0 means unlimited", "0")
    .option("--max-clones <n>", "maximum number of clones that pods copy at a time; 0 means unlimited", "0")
    .option("--max-measured-size <size>", "largest disk that is imported without a size", "1Ti")
    .option("--limit-rate <bytes>", "most bytes per second for each import or upload; a DataVolume can only lower it")
    .optionsGroup("Server options:")
    .option("--api-port <port>", "port of the admission webhook and the upload token API (default: not served)")
    .option(
      "--metrics-port <port>",
      "port of /healthz, /readyz and /metrics; 0 picks a free one",
      `${DEFAULT_METRICS_PORT}`,
    )
    .addOption(
      new CommonOption(
        "-v, --verbosity <n>",
        "log verbosity of the controller and its workers: 0 to 9",
        "log verbosity",
      ).default("1"),
    );
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  try {
    const command = define(io);
    if (parseCommand(command, args) === HELP_SHOWN) return EXIT_OK;
    return await control(command.opts<ControllerOptions>(), io);
  } catch (error) {
    return report(error, io, false);
  }
}

async function control(options: ControllerOptions, io: CommandIo): Promise<number> {
  const { findImage, ...given } = settingsOf(options, io.env);
  const metricsPort = wholeNumber("--metrics-port", options.metricsPort, MAX_PORT);
  const apiPort = options.apiPort === undefined ? undefined : wholeNumber("--api-port", options.apiPort, MAX_PORT);
  const log = openControllerLog({
    verbosity: given.verbosity - 1,
    write: (line) => io.stderr.write(line),
    now: () => new Date(),
  });
  using _ = redirectWarnings((fields) => log.warn("Node.js warning", fields));
  try {
    const connection = await connect({ kubeconfig: options.kubeconfig ?? io.env["KUBECONFIG"], env: io.env });
    for (const text of connection.warnings ?? []) log.warn(text);
    const namespace = options.namespace ?? connection.namespace ?? DEFAULT_NAMESPACE;
    // A replica that restarts on the same host needs a new identity.
    const identity = `${os.hostname()}_${randomBytes(4).toString("hex")}`;
    log.info("starting controller", { server: connection.server, namespace, identity });
    const settings = { ...given, workerImage: await findImage(connection) };
    const { signal } = io;
    const end = await runController({
      connection,
      settings,
      namespace,
      identity,
      metricsPort,
      apiPort,
      peerNamespaces: options.peerNamespaces.split(",").map((name) => name.trim()),
      log,
      clock: systemClock,
      signal,
    });
    if (end === "lost") log.error("lost leader lease; exiting");
    else log.info("shutting down");
    return end === "stopped" ? EXIT_OK : EXIT_FAILED;
  } catch (error) {
    log.error("fatal error", { error });
    return EXIT_FAILED;
  }
}

type GivenSettings = Omit<ControllerSettings, "workerImage"> & {
  readonly findImage: (connection: Connection) => Promise<string>;
};

function settingsOf(options: ControllerOptions, env: CommandIo["env"]): GivenSettings {
  const labels = {
    "app.kubernetes.io/part-of": env["INSTALLER_PART_OF_LABEL"],
    "app.kubernetes.io/version": env["INSTALLER_VERSION_LABEL"],
  };
  return {
    findImage: imageFinder(options, env),
    imagePullPolicy: pullPolicy(options.imagePullPolicy),
    verbosity: wholeNumber("-v", options.verbosity, MAX_VERBOSITY),
    maxImports: wholeNumber("--max-imports", options.maxImports, MAX_IMPORTS),
    maxImportsPerNode: wholeNumber("--max-imports-per-node", options.maxImportsPerNode, MAX_IMPORTS),
    maxClones: wholeNumber("--max-clones", options.maxClones, MAX_IMPORTS),
    maxMeasuredSize: quantity("--max-measured-size", options.maxMeasuredSize),
    limitRate: options.limitRate === undefined ? undefined : rate(options.limitRate),
    uploadScratchSize:
      options.uploadScratchSize === undefined
        ? undefined
        : quantity("--upload-scratch-size", options.uploadScratchSize),
    keepsUploadScratch: options.keepUploadScratch === true,
    restartsTerminalErrors: options.restartTerminalErrors === true,
    allowsNodeIdentity: options.allowNodeIdentity === true,
    recommendedLabels: Object.fromEntries(
      Object.entries(labels).flatMap(([name, value]) => (value === undefined || value === "" ? [] : [[name, value]])),
    ),
  };
}

function imageFinder(options: ControllerOptions, env: CommandIo["env"]): GivenSettings["findImage"] {
  const given = options.workerImage ?? env["DECANT_WORKER_IMAGE"] ?? "";
  if (given !== "") return async () => given;
  const { POD_NAMESPACE: namespace = "", POD_NAME: pod = "" } = env;
  if (namespace !== "" && pod !== "")
    return async (connection) => await ownImage(new ApiClient(connection), namespace, pod);
  throw new UsageError("no worker image is configured: pass --worker-image or set DECANT_WORKER_IMAGE");
}

function pullPolicy(text: string): string {
  if (PULL_POLICIES.includes(text)) return text;
  throw new UsageError(`--image-pull-policy must be one of ${PULL_POLICIES.join(", ")}, got ${JSON.stringify(text)}`);
}

function quantity(option: string, text: string): number {
  const bytes = quantityInBytes(text);
  if (bytes !== undefined && Number.isSafeInteger(bytes)) return bytes;
  throw new UsageError(`${option} must be a quantity such as 500Gi, got ${JSON.stringify(text)}`);
}

function rate(text: string): number {
  const bytesPerSecond = readRate(text);
  if (bytesPerSecond !== undefined) return bytesPerSecond;
  throw new UsageError(`--limit-rate must be bytes per second such as 100M, got ${JSON.stringify(text)}`);
}

function wholeNumber(option: string, text: string, max: number): number {
  const number = /^\d{1,7}$/.test(text) ? Number(text) : Number.NaN;
  if (number <= max) return number;
  throw new UsageError(`${option} must be an integer from 0 to ${max}, got ${JSON.stringify(text)}`);
}
