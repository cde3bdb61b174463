/**
 * The upload worker: an HTTPS server for the proxy, which accepts uploads until one succeeds.
 */
import { tlsProfileOptions } from "../../contract/tls-profile.ts";
import { diskFirmware } from "../volume/disk-firmware.ts";
import type { Worker } from "../worker.ts";
import type { TerminationMessage } from "../../contract/termination.ts";
import { readConfig, unpacksArchive, tlsProfileOf, type WorkerConfig } from "../../contract/config.ts";
import { diskFit } from "../volume/disk-fit.ts";
import { UploadSlot } from "./upload-slot.ts";
import { readCredentials, type TaskOptions } from "../tasks/task.ts";
import https from "node:https";
import { HttpError, SERVER_LIMITS, listen, reply, requestPath, uploadRoute } from "../../contract/upload-http.ts";
import { MAX_CONNECTIONS } from "../metrics-server.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Interrupted } from "../../errors.ts";
import type { ServerResponse } from "node:http";
import { CONTROLLER_IDENTITY, PROXY_IDENTITY, RETIRE_PATH, STATE_PATH, isPeer } from "../../contract/transfer.ts";
import type { TLSSocket } from "node:tls";
import { limitConnections } from "../../contract/connection-limit.ts";
import { serveTus } from "./tus.ts";
import { receivePost } from "./post-upload.ts";

/** How long sending the last response may take. */
const CLOSE_TIMEOUT_MS = 5000;

/** How long a resumable client that lost the last response can still ask for the outcome. */
const LINGER_MS = 10_000;

export async function runUpload(pod: Worker, options: TaskOptions): Promise<TerminationMessage> {
  const worker = { ...pod, env: { ...pod.env, IMPORTER_SOURCE: "upload" } };
  const { env, log, signal } = worker;
  const config = readConfig(env);
  const slot = new UploadSlot(worker);
  // A client without a certificate may connect, but can use only /healthz.
  const tlsOptions = {
    ...readCredentials(options),
    ...tlsProfileOptions(tlsProfileOf(env)),
    requestCert: true,
    rejectUnauthorized: false,
  };
  const server = https.createServer({ ...SERVER_LIMITS, ...tlsOptions }, (_, response) => {
    response.on("finish", () => void (server.listening || setImmediate(() => server.closeIdleConnections())));
    serve(response, slot, config).catch((error: unknown) => {
      if (error instanceof HttpError) return reply(response, error.status, error.message, error.headers);
      log.error("a request failed", error);
      reply(response, 500, "internal error");
    });
  });
  // Node.js would ask for the body at once, even if the worker has retired.
  server.on("checkContinue", (request, response) => server.emit("request", request, response));
  const connections = limitConnections(server, MAX_CONNECTIONS);
  server.on("secureConnection", (socket) => void (isPeer(socket, PROXY_IDENTITY) && connections.protect(socket)));
  log.info("listening", { port: await listen(server, options.port) });

  await orInterrupted(slot.completion, signal).catch(() => undefined);
  await slot.current?.outcome;
  if (slot.current?.id !== undefined) {
    await Promise.race([slot.current.released.promise, sleep(LINGER_MS, 0, { signal, ref: false }).catch(() => 0)]);
  }
  await Promise.race([
    once(server.close(), "close"),
    sleep(slot.isComplete ? CLOSE_TIMEOUT_MS : 0, undefined, { ref: false }),
  ]);
  server.closeAllConnections();
  if (!slot.isComplete) throw new Interrupted();
  const disk = {
    ...diskFit(worker, config, "grown", slot.report?.warnings),
    firmware: diskFirmware(worker, config),
    warnings: slot.warnings,
  };
  return { ...disk, preallocationApplied: config.preallocation && !unpacksArchive(config), message: "Upload Complete" };
}

async function serve(response: ServerResponse, slot: UploadSlot, config: WorkerConfig): Promise<void> {
  const request = response.req;
  if (requestPath(request) === "/healthz") return reply(response, 200, "OK");
  if (isPeer(request.socket as TLSSocket, CONTROLLER_IDENTITY)) {
    if (requestPath(request) === STATE_PATH) return reply(response, 200, slot.state);
    if (requestPath(request) === RETIRE_PATH) return reply(response, slot.retire() ? 204 : 409);
  }
  if (!isPeer(request.socket as TLSSocket, PROXY_IDENTITY))
    throw new HttpError(401, "uploads must go through the upload proxy");

  using _ = slot.enter();
  if (request.headers.expect !== undefined) response.writeContinue();
  const route = uploadRoute(requestPath(request));
  if (route?.kind === "tus") return await serveTus(response, route.id, slot);
  if (route?.isAsync === true && request.method === "HEAD") return reply(response, 200);
  if (route === undefined || request.method !== "POST") throw new HttpError(404, "not found");
  if (route.kind === "archive" && !unpacksArchive(config)) {
    throw new HttpError(
      400,
      "this PVC expects a disk image: to upload files, create another with contentType: archive",
    );
  }
  slot.admit();
  await receivePost(request, route.kind === "form", slot);
  reply(response, 200);
}
