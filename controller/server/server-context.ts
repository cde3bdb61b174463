/**
 * What the webhook and the token API work with. They do not use the cache, because every replica serves them and only
 * the leader has one.
 */
import type { ApiClient } from "../kube/api-client.ts";
import type { Keyring } from "../pki/keyring.ts";
import type { ControllerSettings } from "../plan/common/cluster-facts.ts";

export interface ServerContext {
  readonly client: ApiClient;
  readonly keyring: Keyring;
  /** The namespace of the controller's Service and service account. */
  readonly namespace: string;
  readonly settings: ControllerSettings;
  readonly now: () => number;
}

/** A refusal, which the API server passes on to the user. */
export class Denied extends Error {
  readonly code: 400 | 401 | 403 | 404 | 413 | 422 | 429;

  constructor(code: Denied["code"], message: string) {
    super(message);
    this.code = code;
  }
}

/** An RFC 6902 operation. */
export interface PatchOperation {
  readonly op: "add" | "remove";
  readonly path: string;
  readonly value?: unknown;
}
