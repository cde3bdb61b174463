/**
 * Reads a disk through an HttpNfcLease. The host sends the disk as a streamOptimized VMDK, with no Content-Length and
 * no range support.
 *
 * A lease blocks operations on the VM until it is completed or aborted, and expires without progress reports. Its URLs
 * grant access by themselves, so they are never shown.
 */
import { X509Certificate } from "node:crypto";
import { children, childText, textOf, type XmlNode } from "../../../formats/archives/xml.ts";
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { SourceError } from "../../errors.ts";
import { sleep } from "../../http/timing/clock.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { parseThumbprint } from "../../network/thumbprint.ts";
import type { VirtualDisk } from "./disks.ts";
import { ExportStream } from "./export-stream.ts";
import type { VmState } from "./inventory.ts";
import { faultType, type Session } from "./session.ts";
import { child, childCount, localizedFault, referenceOf, type Reference } from "./soap.ts";
import type { Transport } from "./transport.ts";
import { markWait } from "../../http/timing/outage.ts";

const POLL_MS = 500;
/** The limit on polls while the ESXi host prepares the export: five minutes in all. */
const MAX_POLLS = 600;

const DEFAULT_TIMEOUT_SECONDS = 300;
/**
 * Progress is reported this many times per lease timeout, so that several reports can be lost before the lease expires.
 */
const REPORTS_PER_TIMEOUT = 5;
const MAX_REPORT_INTERVAL_MS = 30_000;

/** The SOAP fault types which mean that the lease no longer exists. */
const GONE: readonly unknown[] = ["NotAuthenticated", "ManagedObjectNotFound", "InvalidState", "Timedout"];

export class ExportLease {
  readonly #session: Session;
  readonly #reference: Reference;
  readonly #name: string;
  readonly #ending = new AbortController();

  private constructor(session: Session, reference: Reference, name: string) {
    this.#session = session;
    this.#reference = reference;
    this.#name = name;
  }

  /**
   * Asks vSphere for an export lease. It takes no abort signal: the response identifies the new lease, which could not
   * be ended otherwise.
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
   * Starts the download, and keeps the lease alive until it is ended or `signal` aborts.
   * @throws SourceError, Interrupted
   */
  async open(disk: VirtualDisk, all: readonly VirtualDisk[], signal: AbortSignal): Promise<Transport> {
    const info = await this.#readyInfo(signal);
    const device = deviceOf(
      info,
      disk.slot,
      all.map(({ slot }) => slot),
    );
    const location = this.#locationOf(childText(device, "url") ?? "");
    const thumbprints = [this.#session.http.thumbprints ?? [], hostThumbprint(device) ?? []].flat();
    const isHeld = (): Promise<boolean> => this.#isHeld(signal);
    const stream = new ExportStream(this.#session, { name: this.#name, location, thumbprints, isHeld }, signal);
    // The percentage is a lower bound: it is based on the disk's capacity, since the stream's length is unknown.
    const percent = (): number => Math.min(99, Math.floor((100 * stream.received) / Math.max(1, disk.capacity)));
    const timeoutSeconds = childCount(info, "leaseTimeout") || DEFAULT_TIMEOUT_SECONDS;
    void this.#keepAlive(timeoutSeconds, percent, AbortSignal.any([signal, this.#ending.signal]));
    return await stream.open();
  }

  /** @throws SourceError, Interrupted */
  async end(succeeded: boolean): Promise<void> {
    this.#ending.abort();
    const method = succeeded ? "HttpNfcLeaseComplete" : "HttpNfcLeaseAbort";
    await this.#session.call(method, this.#reference, {}, { isOfSession: true });
  }

  async #readyInfo(signal: AbortSignal): Promise<XmlNode> {
    using _ = markWait(this.#session.http.outage, "vSphere to prepare the export");
    for (let polls = 0; polls < MAX_POLLS; polls++) {
      const values = await this.#session.properties(this.#reference, ["state", "info", "error"], { signal });
      const state = textOf(values.get("state") ?? {});
      if (state === "ready") return values.get("info") ?? {};
      if (state !== "initializing") throw this.#session.failure("the export", localizedFault(values.get("error")));
      await sleep(POLL_MS, this.#session.clock, signal);
    }
    throw new SourceError("SOURCE_UNAVAILABLE", `${this.#name} did not start in ${(MAX_POLLS * POLL_MS) / 1000} s`, {
      remedy: "Check the VM's tasks in vSphere.",
    });
  }

  /** Parses a URL of the lease. A `*` as its host stands for the server that this session is connected to. */
  #locationOf(text: string): SourceLocation {
    const { host, hostname } = this.#session.url;
    const url = URL.parse(
      text.replace(/^(\w+:\/\/)\*(?=(:)|\/)/, (_, scheme, port) => scheme + (port ? hostname : host)),
    );
    if (url?.protocol === "https:") return SourceLocation.parse(url.href, `${this.#name} from ${url.host}`);
    throw new SourceError("SOURCE_TLS", `${this.#name} is not offered over https`);
  }

  async #isHeld(signal: AbortSignal): Promise<boolean> {
    try {
      const values = await this.#session.properties(this.#reference, ["state"], {
        signal,
        isOfSession: true,
        policy: "continuation",
      });
      return textOf(values.get("state") ?? {}) === "ready";
    } catch (error) {
      if (GONE.includes(faultType(error))) return false;
      throw error;
    }
  }

  async #keepAlive(timeoutSeconds: number, percentDone: () => number, signal: AbortSignal): Promise<void> {
    const intervalMs = Math.min(MAX_REPORT_INTERVAL_MS, (timeoutSeconds * 1000) / REPORTS_PER_TIMEOUT);
    while (!signal.aborted) {
      try {
        await sleep(intervalMs, this.#session.clock, signal);
        const percent = String(percentDone());
        await this.#session.call("HttpNfcLeaseProgress", this.#reference, { percent }, { signal, isOfSession: true });
      } catch {
        // A failed progress report is ignored. If the lease has really ended, reading the disk fails.
      }
    }
  }
}

/**
 * The thumbprint of the ESXi host's certificate, as stated by the API server (usually vCenter), whose own certificate
 * was already verified. Since vSphere 9, the server may send the certificate itself instead of a thumbprint.
 */
function hostThumbprint(device: XmlNode): string | undefined {
  const stated = parseThumbprint(childText(device, "sslThumbprint") ?? "");
  try {
    return stated ?? parseThumbprint(new X509Certificate(childText(device, "sslCertificate") ?? "").fingerprint256);
  } catch {
    return undefined;
  }
}

/**
 * Finds the exported device for the disk in `slot`. Device keys look like `/vm-21/ParaVirtualSCSIController0:0`, but
 * their form is not documented. So keys are trusted only if each exported disk's key ends with the slot of one of the
 * VM's disks.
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
    remedy: "Export the VM as an OVA and import that.",
  });
}
