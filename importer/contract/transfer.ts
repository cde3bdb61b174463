/**
 * What the controller, the upload proxy, clients and the clone and upload workers agree on.
 */
import type { TLSSocket } from "node:tls";

export const TRANSFER_PORT = 8443;

/** Where a worker's Secret is mounted. */
export const TLS_DIRECTORY = "/etc/tls";

/** A worker's private key, its certificate and the CA bundle, all in PEM. */
export interface TlsCredentials {
  readonly key: string;
  readonly cert: string;
  readonly ca: string;
}

/** The DNS name in the proxy's certificate. Workers accept uploads from no other client. */
export const PROXY_IDENTITY = "upload-proxy.decant.internal";

/** The DNS name in the certificate with which the controller calls RETIRE_PATH and STATE_PATH. */
export const CONTROLLER_IDENTITY = "controller.decant.internal";

/** An upload worker answers 204 and stops accepting uploads, or 409 if it is busy. */
export const RETIRE_PATH = "/retire";

/** An upload worker answers with its UploadState. */
export const STATE_PATH = "/state";

/**
 * - `busy`: it serves a request, or holds a finished or resumable upload
 * - `idle`: replacing it loses nothing
 * - `failed`: it is idle, and an attempt has failed or was cancelled
 * - `lacking`: it has refused an image for lack of scratch space, whatever it has done since. It may be busy with a retry
 */
export const UPLOAD_STATES = ["busy", "idle", "failed", "lacking"] as const;

export type UploadState = (typeof UPLOAD_STATES)[number];

/**
 * The DNS name in a worker's certificate. Tenants can read the worker's key, so the certificate is valid for one role
 * and one target PVC only.
 */
export function workerIdentity(role: "sender" | "receiver", targetUid: string): string {
  return `${targetUid}.${role}.decant.internal`;
}

/** Whether the client presented a trusted certificate for `identity`. */
export function isPeer(socket: TLSSocket, identity: string): boolean {
  const exact = { subject: "never", wildcards: false } as const;
  return socket.authorized && socket.getPeerX509Certificate()?.checkHost(identity, exact) !== undefined;
}

/**
 * What a clone copies from a filesystem volume. `disk`: only disk.img. `files`: all files, with disk.img treated like
 * any other. `all`: disk.img as a disk, and the other files too.
 */
export const CLONE_CONTENTS = ["disk", "files", "all"] as const;

export type CloneContent = (typeof CLONE_CONTENTS)[number];

/** What a poll reports in its termination message. */
export const DIGEST_PATTERN = /^sha256:[0-9a-f]{64}$/;
