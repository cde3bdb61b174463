/**
 * Reads a disk through an HttpNfcLease, for which a host streams it as a streamOptimized VMDK without length or ranges.
 *
 * A lease blocks operations on the VM until it is completed or aborted, and expires without progress reports. Its URLs grant
 * access by themselves, so they are never shown.
 */
import { children, childText, textOf } from "../../../formats/archives/xml.ts";
import type { XmlNode } from "../../../formats/archives/xml.ts";
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { SourceError } from "../../errors.ts";
import { causeOf } from "../../http/failure.ts";
import { HttpClient } from "../../http/http-client.ts";
import type { Answer } from "../../http/http-client.ts";
import { pause } from "../../http/pace.ts";
import { Place } from "../../http/place.ts";
import { contentLength } from "../../http/representation.ts";
import { parseThumbprint } from "../../http/thumbprint.ts";
import { closeOnFailure, throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { VirtualDisk } from "./disks.ts";
import type { VmState } from "./inventory.ts";
import { faultType } from "./session.ts";
import type { Session } from "./session.ts";
import { child, childCount, localizedFault, referenceOf } from "./soap.ts";
import type { Reference } from "./soap.ts";
import type { Transport } from "./transport.ts";

const POLL_MS = 500;
/** Five minutes for a host to get ready. */
const MAX_POLLS = 600;

const DEFAULT_TIMEOUT_SECONDS = 300;
/** Several reports may be lost before the lease expires. */
const REPORTS_PER_TIMEOUT = 5;
const MAX_REPORT_INTERVAL_MS = 30_000;

/** The faults of a lease that no longer exists. */
const GONE: readonly unknown[] = ["NotAuthenticated", "ManagedObjectNotFound", "InvalidState", "Timedout"];

/** A new lease starts at the first byte. */
const RESTART = { restart: "from-zero" } as const;

export class ExportLease {
  readonly #session: Session;
  readonly #reference: Reference;
  readonly #name: string;
  #received = 0;

  private constructor(session: Session, reference: Reference, name: string) {
    this.#session = session;
    this.#reference = reference;
    this.#name = name;
  }

  /**
   * Cannot be interrupted, because the reference is needed to end the lease.
   * @param name of the disk, for messages
   * @throws SourceError
   */
  static async acquire(session: Session, { vm, snapshot }: VmState, name: string): Promise<ExportLease> {
    const method = snapshot === undefined ? "ExportVm" : "ExportSnapshot";
    const result = await session.call(method, (snapshot ?? vm).reference, {}, { creates: true });
    const reference = referenceOf(child(result, "returnval"));
    if (reference === undefined) throw session.invalid(method);
    return new ExportLease(session, reference, `the export of ${name}`);
  }

  /**
   * Starts the download, and keeps the lease alive until `signal` aborts.
   * @throws SourceError, Interrupted
   */
  async open(disk: VirtualDisk, all: readonly VirtualDisk[], signal: AbortSignal): Promise<Transport> {
    const { http, pace, authorizer } = this.#session;
    const info = await this.#readyInfo(signal);
    void this.#keepAlive(childCount(info, "leaseTimeout") || DEFAULT_TIMEOUT_SECONDS, disk.capacity, signal);
    const device = deviceOf(
      info,
      disk.slot,
      all.map(({ slot }) => slot),
    );
    const place = this.#placeOf(childText(device, "url") ?? "");
    // The verified server vouches for its host's certificate.
    const vouched = parseThumbprint(childText(device, "sslThumbprint") ?? "") ?? [];
    const thumbprints = [http.thumbprints ?? [], vouched].flat();
    const client = new HttpClient({ ...http, thumbprints }, pace, {
      headers: (request) => authorizer.headers(request),
    });
    const answer = await closeOnFailure(client, signal, () => this.#get(client, place));
    const close = (): void => client.close();
    return {
      size: contentLength(answer.headers),
      format: "vmdk",
      stream: () => ({ read: (into) => this.#read(answer, into, signal), close }),
      close,
    };
  }

  /** @throws SourceError, Interrupted */
  async end(succeeded: boolean): Promise<void> {
    const method = succeeded ? "HttpNfcLeaseComplete" : "HttpNfcLeaseAbort";
    await this.#session.call(method, this.#reference, {}, { isOfSession: true });
  }

  async #readyInfo(signal: AbortSignal): Promise<XmlNode> {
    for (let polls = 0; polls < MAX_POLLS; polls++) {
      const values = await this.#session.properties(this.#reference, ["state", "info", "error"], { signal });
      const state = textOf(values.get("state") ?? {});
      if (state === "ready") return values.get("info") ?? {};
      if (state !== "initializing") throw this.#session.failure("the export", localizedFault(values.get("error")));
      await pause(POLL_MS, this.#session.pace, signal);
    }
    throw new SourceError("SOURCE_UNAVAILABLE", `${this.#name} did not start in ${(MAX_POLLS * POLL_MS) / 1000} s`, {
      remedy: "Check the VM's tasks in vSphere.",
    });
  }

  /** A `*` stands for the server that was asked. */
  #placeOf(text: string): Place {
    const { host, hostname } = this.#session.url;
    const url = URL.parse(
      text.replace(/^(\w+:\/\/)\*(?=(:)|\/)/, (_, scheme, port) => scheme + (port ? hostname : host)),
    );
    if (url?.protocol === "https:") return Place.parse(url.href, `${this.#name} from ${url.host}`);
    throw new SourceError("SOURCE_TLS", `${this.#name} is not offered over https`);
  }

  async #get(client: HttpClient, place: Place): Promise<Answer> {
    try {
      return await client.get(place, { statuses: [200], isBulk: true });
    } catch (error) {
      if (!(error instanceof SourceError) || error.code === "SOURCE_TLS") throw error;
      throw new SourceError("SOURCE_UNAVAILABLE", error.message, {
        remedy:
          "The disk comes from the VM's ESXi host: check that it is reachable under that name, and the VM's tasks.",
        context: error.context,
        cause: error.cause,
      });
    }
  }

  async #read({ body }: Answer, into: Uint8Array, signal: AbortSignal): Promise<number> {
    let count: number;
    try {
      count = await body.read(into);
    } catch (error) {
      throwIfInterrupted(signal);
      const how = body.stalledMs === undefined ? "was cut" : "stalled";
      throw new SourceError("SOURCE_TRUNCATED", `${this.#name} ${how} after ${this.#received} bytes`, {
        context: RESTART,
        cause: causeOf(error),
      });
    }
    this.#received += count;
    if (count === 0 && into.length > 0) await this.#requireHeld(signal);
    return count;
  }

  /** A host that gives up an export may end the response as if it were complete. */
  async #requireHeld(signal: AbortSignal): Promise<void> {
    try {
      const values = await this.#session.properties(this.#reference, ["state"], { signal, isOfSession: true });
      if (textOf(values.get("state") ?? {}) === "ready") return;
    } catch (error) {
      if (!GONE.includes(faultType(error))) throw error;
    }
    throw new SourceError("SOURCE_UNAVAILABLE", `${this.#name} expired or was cancelled before it was complete`, {
      remedy: "Check the VM's tasks in vSphere.",
      context: RESTART,
    });
  }

  /** The percentage is a lower bound, since the length of the stream is unknown. */
  async #keepAlive(timeoutSeconds: number, capacity: number, signal: AbortSignal): Promise<void> {
    const intervalMs = Math.min(MAX_REPORT_INTERVAL_MS, (timeoutSeconds * 1000) / REPORTS_PER_TIMEOUT);
    while (!signal.aborted) {
      try {
        await pause(intervalMs, this.#session.pace, signal);
        const percent = String(Math.min(99, Math.floor((100 * this.#received) / Math.max(1, capacity))));
        await this.#session.call("HttpNfcLeaseProgress", this.#reference, { percent }, { signal, isOfSession: true });
      } catch {
        // If the lease has really ended, the stream reports it.
      }
    }
  }
}

/**
 * Keys look like `/vm-21/ParaVirtualSCSIController0:0`, but their form is not documented. So a key is trusted only if every
 * exported disk has the slot of one of the VM's.
 * @param all the slots of the VM's disks
 * @throws SourceError instead of guessing
 */
export function deviceOf(info: XmlNode, slot: string, all: readonly string[]): XmlNode {
  const devices = children(info, "deviceUrl").filter((device) => childText(device, "disk") === "true");
  const slots = devices.map((device) => (childText(device, "key") ?? "").replace(/^.*\//s, ""));
  const isUnderstood = new Set(slots).size === slots.length && slots.every((one) => all.includes(one));
  const isOnlyDisk = all.length === 1 && devices.length === 1;
  const device = isOnlyDisk ? devices[0] : isUnderstood ? devices[slots.indexOf(slot)] : undefined;
  if (device !== undefined) return device;
  const offered = slots.length === 0 ? "no disk" : listed(slots);
  throw new SourceError("SOURCE_NOT_FOUND", `cannot identify the disk at ${quoted(slot)} in an export of ${offered}`, {
    remedy:
      "vSphere does not export physical raw device mappings. For other disks, export the VM as an OVA and import that.",
  });
}
