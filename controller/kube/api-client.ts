/**
 * A JSON client for the Kubernetes API: paged list, watch, get, create, merge patch, delete.
 * It caches nothing, and retries only after 401 (once, with fresh credentials) and 429. A patch carries the UID, and
 * optionally the resourceVersion, as a precondition; a delete carries the UID. Error responses become ApiErrors.
 * Responses have a size limit, which in a list or watch applies to each object.
 * It uses `node:https`, which needs less CPU than `node-fetch`. `@kubernetes/client-node` takes 90 MB, drops fields, and
 * hides the prompt of a login plug-in.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ObjectKey } from "../api/action.ts";
import { defined } from "../api/defined.ts";
import { apiPath, kindOf, type Kind } from "../api/kinds.ts";
import type { KubeObject } from "../api/kube.ts";
import { isMap, type MergePatch } from "../api/merge-patch.ts";
import { ApiError, apiErrorOf, apiErrorOfStatus } from "./api-error.ts";
import type { Connection } from "./cluster.ts";
import { ResponseTooLarge, sendRequest, readText, type ApiResponse } from "./http-exchange.ts";
import { jsonLines } from "./json-lines.ts";
import { parseList } from "./json-list.ts";

export type Verb = "get" | "list" | "watch" | "create" | "patch" | "delete";

/** The object that an API call is about. List and watch calls have no subject. */
export interface CallSubject {
  readonly name?: string;
  /** The object to create, or the patch. */
  readonly sent?: KubeObject | MergePatch;
}

/** Called before each API call: for metrics, and for tests that stop between two calls. */
export type CallObserver = (verb: Verb, kind: string, subject?: CallSubject) => void;

export interface ListOptions {
  readonly namespace?: string;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  readonly signal?: AbortSignal;
}

export interface Listed {
  readonly items: readonly KubeObject[];
  /** The list's version. A watch that starts from it misses no later change. */
  readonly resourceVersion: string;
}

export interface WatchEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK";
  readonly object: KubeObject;
}

export interface Preconditions {
  readonly uid: string;
  readonly resourceVersion?: string | undefined;
}

const PAGE_OBJECTS = 250;
const MAX_RESPONSE_BYTES = 32 * 1024 * 1024;
const MAX_ERROR_BYTES = 64 * 1024;
const CALL_TIMEOUT_MS = 30_000;
/** Equal to the API server's own request timeout, because a page of the largest objects has hundreds of megabytes. */
const PAGE_TIMEOUT_MS = 60_000;
/** The server ends a watch after this long. A watch that lasts much longer is dead, even if its connection is open. */
const WATCH_SECONDS = 45;
const WATCH_TIMEOUT_MS = (WATCH_SECONDS + 15) * 1000;

/** The most attempts at one request while the server answers 429 with Retry-After. */
const MAX_ATTEMPTS = 10;
const MAX_RETRY_AFTER_SECONDS = 60;

export class ApiClient {
  readonly #connection: Connection;
  readonly #onCall: CallObserver;
  readonly #signal: AbortSignal | undefined;

  /** @param signal aborts every call that has no signal of its own, as no write has */
  constructor(connection: Connection, onCall: CallObserver = () => undefined, signal?: AbortSignal) {
    this.#signal = signal;
    this.#connection = connection;
    this.#onCall = onCall;
  }

  /** @param keep trims each object, or drops it by returning undefined, before the next one is parsed */
  async list(
    kind: Kind,
    options: ListOptions = {},
    keep: (object: KubeObject) => KubeObject | undefined = (object) => object,
  ): Promise<Listed> {
    const { labelSelector, fieldSelector } = options;
    const items: KubeObject[] = [];
    const onItem = (one: unknown): void => {
      // List items omit apiVersion and kind.
      const kept = isObject(one) ? keep({ ...one, apiVersion: kind.apiVersion, kind: kind.kind }) : undefined;
      if (kept !== undefined) items.push(kept);
    };
    let continueFrom = "";
    for (;;) {
      const query = new URLSearchParams({ limit: String(PAGE_OBJECTS), ...defined({ labelSelector, fieldSelector }) });
      if (continueFrom !== "") query.set("continue", continueFrom);
      this.#onCall("list", kind.kind);
      const address = `${apiPath(kind, options.namespace)}?${query.toString()}`;
      const sending = { signal: options.signal, timeoutMs: PAGE_TIMEOUT_MS };
      const page: Page = await this.#json("GET", address, sending, async ({ body }) => await parseList(body, onItem));
      continueFrom = page.metadata?.continue ?? "";
      if (continueFrom === "") return { items, resourceVersion: page.metadata?.resourceVersion ?? "" };
    }
  }

  /**
   * Yields changes after `resourceVersion` until the server ends the watch; the caller resumes from the last version
   * that it saw.
   * @throws ApiError that `isExpired` if the version is too old
   */
  async *watch(kind: Kind, resourceVersion: string, signal: AbortSignal): AsyncGenerator<WatchEvent> {
    const query = new URLSearchParams({
      watch: "1",
      allowWatchBookmarks: "true",
      timeoutSeconds: String(WATCH_SECONDS),
      resourceVersion,
    });
    this.#onCall("watch", kind.kind);
    const address = `${apiPath(kind)}?${query.toString()}`;
    const response = await this.#send("GET", address, { signal, timeoutMs: WATCH_TIMEOUT_MS });
    if (!isSuccess(response)) throw await errorOf(response);
    for await (const line of jsonLines(response.body)) {
      const event = line as { readonly type?: unknown; readonly object?: unknown } | null;
      if (event?.type === "ERROR") throw apiErrorOfStatus(event.object);
      const isBookmark = event?.type === "BOOKMARK" && isMap(event.object) && isMap(event.object["metadata"]);
      const isKnown = event !== null && EVENT_TYPES.has(event.type as string) && isObject(event.object);
      if (isBookmark || isKnown) yield event as WatchEvent;
    }
  }

  async get(kind: Kind, name: string, namespace?: string, signal?: AbortSignal): Promise<KubeObject> {
    this.#onCall("get", kind.kind, { name });
    return (await this.#json("GET", apiPath(kind, namespace, name), { signal })) as KubeObject;
  }

  /** @returns undefined for an object that is not there */
  async find(kind: Kind, name: string, namespace?: string, signal?: AbortSignal): Promise<KubeObject | undefined> {
    try {
      return await this.get(kind, name, namespace, signal);
    } catch (error) {
      if (error instanceof ApiError && error.isNotFound) return undefined;
      throw error;
    }
  }

  async create(object: KubeObject): Promise<KubeObject> {
    this.#onCall("create", object.kind, { name: object.metadata.name, sent: object });
    const address = apiPath(kindOf(object), object.metadata.namespace);
    return (await this.#json("POST", address, { body: object, contentType: "application/json" })) as KubeObject;
  }

  /**
   * Has the API server check a new object without storing it.
   * @returns the object as admission has changed it
   * @throws ApiError as `create` would
   */
  async dryRun(object: KubeObject): Promise<KubeObject> {
    const address = `${apiPath(kindOf(object), object.metadata.namespace)}?dryRun=All`;
    return (await this.#json("POST", address, { body: object, contentType: "application/json" })) as KubeObject;
  }

  /** Replaces an object, for a client that may not patch. @throws ApiError that `isConflict` if it has changed */
  async update(object: KubeObject): Promise<void> {
    const address = apiPath(kindOf(object), object.metadata.namespace, object.metadata.name);
    await this.#json("PUT", address, { body: object, contentType: "application/json" });
  }

  /** @throws ApiError that `isConflict` if a precondition fails */
  async patch(key: ObjectKey, patch: MergePatch, of: Preconditions, subresource?: "status"): Promise<KubeObject> {
    const version = of.resourceVersion === undefined ? {} : { resourceVersion: of.resourceVersion };
    const metadata = isMap(patch["metadata"]) ? patch["metadata"] : {};
    const body = { ...patch, metadata: { ...metadata, uid: of.uid, ...version } };
    this.#onCall("patch", key.kind, { name: key.name, sent: patch });
    const address = `${apiPath(kindOf(key), key.namespace, key.name)}${subresource === undefined ? "" : "/status"}`;
    const contentType = "application/merge-patch+json";
    return (await this.#json("PATCH", address, { body, contentType })) as KubeObject;
  }

  /** @returns the terminating object while finalizers or containers remain; undefined once it is gone */
  async delete(key: ObjectKey, of: Preconditions): Promise<KubeObject | undefined> {
    this.#onCall("delete", key.kind, { name: key.name });
    const body = {
      apiVersion: "v1",
      kind: "DeleteOptions",
      preconditions: { uid: of.uid },
      // The garbage collector deletes its dependents afterwards.
      propagationPolicy: "Background",
    };
    const address = apiPath(kindOf(key), key.namespace, key.name);
    const left = (await this.#json("DELETE", address, { body, contentType: "application/json" })) as KubeObject;
    return left.kind === "Status" ? undefined : left;
  }

  async #json(method: string, address: string, options: SendOptions, parse = parseJson): Promise<object> {
    const response = await this.#send(method, address, options);
    if (!isSuccess(response)) throw await errorOf(response);
    const parsed = await parse(response);
    if (!isMap(parsed)) throw new Error(`the API server answered ${method} ${address.split("?")[0]} with no object`);
    return parsed;
  }

  async #send(method: string, address: string, options: SendOptions): Promise<ApiResponse> {
    const { contentType, signal = this.#signal, timeoutMs = CALL_TIMEOUT_MS } = options;
    const body = options.body === undefined ? undefined : JSON.stringify(options.body);
    for (let attempt = 1, fresh = false; ; attempt++) {
      const { headers: given, ...route } = await this.#connection.access({ fresh });
      const headers = { ...given, ...ACCEPT, ...(contentType === undefined ? {} : { "content-type": contentType }) };
      const url = `${this.#connection.server}${address}`;
      const response = await sendRequest({ ...route, url, method, headers, body, signal, timeoutMs });
      const isThrottled = response.status === 429 && response.retryAfter >= 0 && attempt < MAX_ATTEMPTS;
      if (!isThrottled && (response.status !== 401 || fresh)) return response;
      response.drop();
      fresh ||= !isThrottled;
      // With jitter, so that throttled calls do not return together.
      const waitMs = Math.min(response.retryAfter, MAX_RETRY_AFTER_SECONDS) * (1000 + 250 * Math.random());
      if (isThrottled) await sleep(waitMs, undefined, { signal });
    }
  }
}

const ACCEPT = { accept: "application/json", "user-agent": "decant-controller" } as const;

const EVENT_TYPES: ReadonlySet<string> = new Set(["ADDED", "MODIFIED", "DELETED", "BOOKMARK"]);

interface SendOptions {
  readonly body?: object;
  readonly contentType?: string;
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number;
}

interface Page {
  readonly metadata?: { readonly continue?: string; readonly resourceVersion?: string };
}

function isSuccess({ status }: ApiResponse): boolean {
  return status >= 200 && status < 300;
}

async function parseJson(response: ApiResponse): Promise<unknown> {
  return JSON.parse(await readText(response, MAX_RESPONSE_BYTES));
}

async function errorOf(response: ApiResponse): Promise<ApiError> {
  try {
    return apiErrorOf(response.status, await readText(response, MAX_ERROR_BYTES), response.proxyNote);
  } catch (error) {
    if (!(error instanceof ResponseTooLarge)) throw error;
    return apiErrorOf(response.status, "", response.proxyNote);
  }
}

/** Checks only for metadata.name; code that reads other fields must check them itself. */
function isObject(value: unknown): value is KubeObject {
  return isMap(value) && isMap(value["metadata"]) && typeof value["metadata"]["name"] === "string";
}
