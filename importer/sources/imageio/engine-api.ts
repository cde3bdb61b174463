/**
 * The oVirt REST API (v4) calls that a download needs: find a disk or its snapshot, and create, poll, extend and end an image transfer.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { SourceError, UsageError } from "../../errors.ts";
import { readDocument, type Document } from "../../http/document.ts";
import { HttpClient } from "../../http/http-client.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import type { Clock } from "../../http/timing/clock.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { faultOf, ownersOfSnapshot, parseDisk, parseTransfer, type TransferState } from "./engine-response.ts";
import { EngineSession, type Login } from "./engine-session.ts";

export interface EngineOptions extends Login {
  /** The credentials and extra headers in these options are ignored, because the engine has its own login. */
  readonly http: HttpOptions;
  /** `https://host/ovirt-engine/api` */
  readonly endpoint: string;
  readonly clock: Clock;
}

/** What an image transfer serves. */
export interface Subject {
  readonly kind: "disk" | "snapshot";
  readonly id: string;
  /** The VM's snapshot whose data a disk snapshot has now. Removing a snapshot gives its volume's ID to newer data. */
  readonly vmSnapshot?: string | undefined;
  /** `raw` is the guest's disk. `cow` is one qcow2 volume, without its backing files. */
  readonly format: "raw" | "cow";
}

/** The size limit for an API response. Real responses are only a few KiB long. */
const MAX_RESPONSE_LENGTH = 1024 * 1024;

/** The default path if the endpoint has none. */
const API_PATH = "/ovirt-engine/api";

/** The engine ends a transfer after this long without a read, which cleans up after a crashed client. */
const INACTIVITY_SECONDS = 60;

/** The engine's message for a disk that another operation has locked. */
const LOCKED = /\b(?:disk is|disks are) locked\b/i;

/** The statuses with which the oVirt engine refuses a request and gives the reason in the body. */
const REFUSALS: readonly number[] = [400, 403, 404, 409, 500];

const XML = { Accept: "application/xml", "Content-Type": "application/xml", Version: "4" };

export class OvirtEngine {
  readonly #anonymous: HttpClient;
  readonly #client: HttpClient;
  readonly #session: EngineSession;
  readonly #api: URL;

  /** @throws UsageError if the endpoint is not a valid URL */
  constructor(options: EngineOptions) {
    this.#api = apiOf(options.endpoint);
    const http = { ...options.http, auth: undefined, headers: [] };
    this.#anonymous = new HttpClient(http, options.clock);
    this.#session = new EngineSession(this.#anonymous, this.#api, options);
    this.#client = new HttpClient(http, options.clock, this.#session);
  }

  get host(): string {
    return this.#api.host;
  }

  get outage(): HttpOptions["outage"] {
    return this.#client.options.outage;
  }

  get isEncrypted(): boolean {
    return this.#api.protocol === "https:";
  }

  /** @throws SourceError SOURCE_DENIED, or the request's error */
  async login(signal: AbortSignal): Promise<void> {
    await this.#session.login(signal);
  }

  /**
   * @param snapshot the ID of a disk snapshot, or of the disk's active volume
   * @throws SourceError SOURCE_NOT_FOUND
   */
  async find(id: string, snapshot: string | undefined, signal: AbortSignal): Promise<Omit<Subject, "format">> {
    const get = (...path: string[]): Promise<Document> =>
      this.#request("GET", path.map(encodeURIComponent).join("/"), { statuses: [200, 404], signal });
    const response = await get("disks", id);
    const disk = response.status === 200 ? parseDisk(response.bytes) : undefined;
    if (disk === undefined) {
      throw new SourceError("SOURCE_NOT_FOUND", `disk ${id} not found`, {
        remedy: `Check the disk ID, and that the user has access to the disk at ${this.host}.`,
      });
    }
    if (snapshot === undefined || snapshot === disk.imageId) return { kind: "disk", id };
    for (const domain of disk.storageDomains) {
      const { bytes } = await get("storagedomains", domain, "disksnapshots", snapshot);
      const { disk: owner, vmSnapshot } = ownersOfSnapshot(bytes);
      if (owner?.toLowerCase() === id.toLowerCase()) return { kind: "snapshot", id: snapshot, vmSnapshot };
    }
    throw new SourceError("SOURCE_NOT_FOUND", `disk ${id} has no snapshot ${quoted(snapshot)}`, {
      remedy: "A checkpoint is the ID of a disk snapshot, not that of the VM's snapshot.",
    });
  }

  /**
   * Creates an image transfer. It takes no abort signal: the response holds the transfer's ID, without which the
   * transfer could not be ended.
   * @throws SourceError SOURCE_UNAVAILABLE with the engine's reason
   */
  async createTransfer({ kind, id, format }: Subject): Promise<TransferState | "locked"> {
    const body =
      `<image_transfer><${kind} id="${escapeXml(id)}"/><direction>download</direction><format>${format}</format>` +
      `<inactivity_timeout>${INACTIVITY_SECONDS}</inactivity_timeout></image_transfer>`;
    const statuses = [200, 201, 202, ...REFUSALS];
    const response = await this.#request("POST", "imagetransfers", { statuses, body });
    const state = REFUSALS.includes(response.status) ? undefined : parseTransfer(response.bytes);
    if (state !== undefined) return state;
    const fault = faultOf(response.bytes);
    if (LOCKED.test(fault)) return "locked";
    const why = fault === "" ? `status ${response.status}` : this.#session.shown(fault);
    throw new SourceError(
      "SOURCE_UNAVAILABLE",
      `the oVirt engine at ${this.host} did not create an image transfer: ${why}`,
      {
        context: { status: response.status },
      },
    );
  }

  /**
   * Returns undefined if the transfer no longer exists.
   * @param options `repeats`: whether to retry after a transient failure
   * @throws SourceError
   */
  async transfer(
    id: string,
    options: { readonly signal?: AbortSignal; readonly repeats?: boolean } = {},
  ): Promise<TransferState | undefined> {
    const response = await this.#request("GET", transferPath(id), { ...options, statuses: [200, 404] });
    if (response.status === 404) return undefined;
    const state = parseTransfer(response.bytes);
    if (state !== undefined) return state;
    throw new SourceError("SOURCE_UNAVAILABLE", `the oVirt engine at ${this.host} returned an invalid transfer status`);
  }

  /** @throws SourceError */
  async act(id: string, action: "extend" | "finalize" | "cancel"): Promise<void> {
    await this.#request("POST", `${transferPath(id)}/${action}`, { statuses: [200, 201, 202, 204], body: "<action/>" });
  }

  /** Logs out. Never fails. */
  async close(): Promise<void> {
    await this.#session.logout();
    this.#client.close();
    this.#anonymous.close();
  }

  async #request(
    method: "GET" | "POST",
    path: string,
    request: {
      readonly statuses: readonly number[];
      readonly signal?: AbortSignal;
      readonly body?: string;
      readonly repeats?: boolean;
    },
  ): Promise<Document> {
    const location = SourceLocation.parse(`${this.#api.href}/${path}`);
    return await readDocument(this.#client, location, { ...request, method, headers: XML }, MAX_RESPONSE_LENGTH);
  }
}

function transferPath(id: string): string {
  return `imagetransfers/${encodeURIComponent(id)}`;
}

function apiOf(endpoint: string): URL {
  const { first } = SourceLocation.parse(endpoint);
  const path = first.pathname.replace(/\/+$/, "");
  if (first.search !== "") throw new UsageError("the URL of an oVirt engine must not have a query string");
  return new URL(path === "" ? API_PATH : path, first.origin);
}

function escapeXml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;");
}
