/**
 * decant poll-cron, alias `cdi-source-update-poller`: CDI's CronJobs run it to record a registry's digest on a DataImportCron.
 */
import { keyOf } from "../controller/api/action.ts";
import type { KubeObject } from "../controller/api/kube.ts";
import { CACHED_KINDS } from "../controller/api/kinds.ts";
import { ANNOTATIONS } from "../controller/api/names.ts";
import { formatTime } from "../controller/api/time.ts";
import { ApiClient } from "../controller/kube/api-client.ts";
import { ApiError } from "../controller/kube/api-error.ts";
import { connect } from "../controller/kube/cluster.ts";
import { secretsOf } from "../importer/contract/config.ts";
import { EXIT_OK } from "../importer/contract/outcome.ts";
import { SourceError, UsageError, asError } from "../importer/errors.ts";
import { pollDigest } from "../importer/worker/tasks/run-poll.ts";
import { readSourceConfig } from "../importer/worker/source/source-secret.ts";
import { readGoFlags, workerFlags } from "./options/go-flags.ts";
import { processWorker } from "./options/process-worker.ts";
import type { CommandIo } from "./output/command-io.ts";
import { wrapText } from "./output/wrap-text.ts";

const HELP = `Usage: decant poll-cron -ns NAMESPACE -cron NAME -url docker://IMAGE

Records the digest of a container image on a DataImportCron. CDI runs this as cdi-source-update-poller. It reads the credentials and proxies of decant import.

  -certdir DIR      directory of additional CA certificates
  -kubeconfig FILE  default: $KUBECONFIG, or the pod's service account
  -server URL       another address of the API server

Exit codes:
  0  recorded
  1  failed; the log has the cause
  2  usage error
`;

const EXIT_FAILED = 1;

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const flags = readGoFlags(args, ["ns", "cron", "url", "certdir", "kubeconfig", "server"]);
  const { help, verbosity } = workerFlags(flags);
  if (help) {
    io.stdout.write(wrapText(HELP, io.stdout.columns));
    return EXIT_OK;
  }
  const [namespace, name, url] = [flags.get("ns"), flags.get("cron"), flags.get("url")];
  if (!namespace || !name || !url) throw new UsageError("-ns, -cron and -url are required");
  const source = { IMPORTER_SOURCE: "registry", IMPORTER_ENDPOINT: url, IMPORTER_CERT_DIR: flags.get("certdir") };
  const worker = processWorker({ ...io, env: { ...io.env, ...source, PREALLOCATION: "false" } }, verbosity);
  try {
    worker.log.hide(secretsOf(readSourceConfig(worker)));
    const kubeconfig = flags.get("kubeconfig") ?? io.env["KUBECONFIG"];
    const connection = await connect({ kubeconfig, server: flags.get("server") || undefined, env: io.env }).catch(
      inCluster,
    );
    for (const text of connection.warnings ?? []) worker.log.warn(text);
    try {
      const client = new ApiClient(connection);
      const read = (): Promise<KubeObject> => client.get(CACHED_KINDS.DataImportCron, name, namespace).catch(inCluster);
      // The UID is read first, so that a cron which is recreated during the poll does not get its predecessor's digest.
      const { uid = "" } = (await read()).metadata;
      const annotations = {
        [ANNOTATIONS.desiredDigest]: await pollDigest(worker),
        [ANNOTATIONS.lastCronTime]: formatTime(new Date()),
      };
      const key = keyOf({ ...CACHED_KINDS.DataImportCron, metadata: { namespace, name } });
      await client.patch(key, { metadata: { annotations } }, { uid }).catch(async (error: unknown) => {
        if (!(error instanceof ApiError && error.status === 403)) inCluster(error);
        // CDI before 1.66 lets its CronJobs only update. That can conflict, and the Job then runs the poll again.
        const cron = await read();
        const metadata = { ...cron.metadata, uid, annotations: { ...cron.metadata.annotations, ...annotations } };
        await client.update({ ...cron, metadata }).catch(inCluster);
      });
    } finally {
      connection.close();
    }
    return EXIT_OK;
  } catch (error) {
    worker.log.error("the poll failed", error, { namespace, name });
    return EXIT_FAILED;
  }
}

function inCluster(cause: unknown): never {
  throw new SourceError("SOURCE_UNAVAILABLE", `cannot update the DataImportCron: ${asError(cause).message}`);
}
