/**
 * Reads an oVirt disk through an image transfer: the engine creates it, and a host serves the data.
 *
 * The caller must end the transfer with the source's `finish` method, or the disk stays locked. The engine's tokens and
 * URLs are never shown, since the transfer URL alone grants read access.
 */
import { parseUrl } from "../../../formats/helpers/url.ts";
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import type { DiskFormat, DiskImage, Parsing } from "../../../formats/disk-format.ts";
import type { Download } from "../../download/download.ts";
import { SourceError, UsageError } from "../../errors.ts";
import { HttpClient } from "../../http/http-client.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { sleep, systemClock, type Clock } from "../../http/timing/clock.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { plainText } from "../../network/redact.ts";
import type { BaseDisk } from "../delta.ts";
import { expectedParent, openVolume, requireCopied } from "./delta.ts";
import { OvirtEngine } from "./engine-api.ts";
import { openServedDisk, openServedVolume, type ServedDisk } from "./image-server.ts";
import { ImageTransfer } from "./transfer.ts";
import type { Source } from "../source.ts";
import type { Warnings } from "../../warnings.ts";
import { quoted } from "../../../formats/archives/shown-names.ts";

export interface ImageioOptions {
  readonly http: HttpOptions;
  /** The engine's API, `https://host/ovirt-engine/api`. */
  readonly endpoint: string;
  readonly user: string;
  readonly password: string;
  readonly diskId: string;
  /** The disk snapshot to read, instead of the disk. */
  readonly snapshot?: string | undefined;
  /** If set, only the changes from this disk to `snapshot` are read. */
  readonly base?: BaseDisk | undefined;
  /** Whether a delta may follow, which needs a snapshot as its base. */
  readonly hasLaterStages?: boolean;
  /** Cancels opening. */
  readonly signal: AbortSignal;
  readonly warnings?: Warnings | undefined;
  readonly clock?: Clock;
}

/** After this long without downloading data, the oVirt engine is asked to reset the transfer's inactivity timeout. */
const KEEP_ALIVE_MS = 30_000;

/** The image server allows eight readers. */
const MAX_CONNECTIONS = 4;

/** The statuses that the image server returns once the transfer has ended. */
const ENDED_STATUSES: readonly unknown[] = [401, 403, 404, 410];

/**
 * @throws SourceError SOURCE_DENIED, SOURCE_NOT_FOUND for a missing disk, SOURCE_UNAVAILABLE; Interrupted
 */
export async function openImageio(options: ImageioOptions): Promise<Source> {
  const { http, diskId, snapshot, base, signal, clock = systemClock } = options;
  const earlier = { ...options, snapshot: base?.checkpoint, base: undefined, hasLaterStages: false };
  if (base) await requireCopied(base, () => openImageio(earlier));
  const engine = new OvirtEngine({ ...options, clock });
  try {
    await engine.login(signal);
    const find = (volume = snapshot): ReturnType<OvirtEngine["find"]> => engine.find(diskId, volume, signal);
    const subject = { ...(await find()), format: base ? "cow" : "raw" } as const;
    if (subject.kind === "disk" && options.hasLaterStages === true) throw activeVolumeError(snapshot);
    const transfer = await ImageTransfer.start(engine, subject, clock, signal);
    const name = `disk ${plainText(diskId)} of ${engine.host}`;
    const maxConnections = Math.min(MAX_CONNECTIONS, http.maxConnections ?? Infinity);
    const client = new HttpClient({ ...http, auth: undefined, headers: [], maxConnections }, clock);
    const open = base ? openServedVolume : openServedDisk;
    const stop = (): void => client.close();
    signal.addEventListener("abort", stop, { once: true });
    if (signal.aborted) stop();
    try {
      // A snapshot may have been removed or taken until the transfer locked the disk.
      const { kind, vmSnapshot } = snapshot === undefined ? subject : await find();
      if (kind !== subject.kind) throw new SourceError("SOURCE_CHANGED", `the snapshots of ${name} have just changed`);
      const [direct = "", proxied] = transfer.urls;
      const disk = await open(client, locationOf(direct, engine, options, name)).catch((error: unknown) => {
        // Fall back to the engine's proxy, because a cluster can often reach the engine but not its hosts.
        if (proxied === undefined || !(error instanceof SourceError) || error.code !== "SOURCE_UNAVAILABLE")
          throw error;
        return open(client, locationOf(proxied, engine, options, name));
      });
      const parts = { name, vmSnapshot, engine, transfer, client, disk, clock, warnings: options.warnings };
      if (base === undefined || disk.download === undefined) return new ImageioSource(parts);
      const vmSnapshotOf = async (volume: string): Promise<string | undefined> => (await find(volume)).vmSnapshot;
      return new DeltaSource(parts, await expectedParent(base, disk.download.file, vmSnapshotOf));
    } catch (error) {
      client.close();
      await transfer.end(false);
      throw orEnded(error, name);
    } finally {
      signal.removeEventListener("abort", stop);
    }
  } catch (error) {
    await engine.close();
    throw error;
  }
}

function activeVolumeError(id = ""): UsageError {
  return new UsageError(`the checkpoint ${quoted(id)} is the disk's active volume, which can only be the last stage`, {
    remedy:
      "Take a snapshot of the VM, which keeps that ID. For the cutover, power the VM off and set finalCheckpoint.",
  });
}

interface Parts {
  readonly name: string;
  readonly vmSnapshot: string | undefined;
  readonly engine: OvirtEngine;
  readonly transfer: ImageTransfer;
  readonly client: HttpClient;
  readonly disk: ServedDisk;
  readonly clock: Clock;
  readonly warnings: Warnings | undefined;
}

class ImageioSource implements Source {
  readonly name: string;
  readonly vmSnapshot: string | undefined;
  readonly path = undefined;
  readonly size: number | undefined;
  readonly file = undefined;
  readonly guestDisk: Source["guestDisk"] = "plain";
  readonly #parts: Parts;
  readonly #closing = new AbortController();
  #end: Promise<void> | undefined;

  constructor(parts: Parts) {
    this.name = parts.name;
    this.vmSnapshot = parts.vmSnapshot;
    this.size = parts.disk.size;
    this.#parts = parts;
    void this.#keepAlive();
  }

  dataProgress(): { done: number; total: number } | undefined {
    const { disk } = this.#parts;
    return disk.dataLength === undefined ? undefined : { done: disk.fetched?.() ?? 0, total: disk.dataLength };
  }

  stream(): ByteStream {
    const { stream } = this.#parts.disk;
    return { read: async (into) => await this.#read(into), close: () => stream.close() };
  }

  resumes(): number {
    return this.#parts.disk.resumes();
  }

  async finish(succeeded: boolean): Promise<void> {
    this.#end ??= this.#finish(succeeded);
    await this.#end;
  }

  /** Cancels the transfer unless it was finished. */
  close(): void {
    // The error is ignored here. Any caller of `finish` still gets it.
    this.finish(false).catch(() => undefined);
  }

  async #read(into: Uint8Array): Promise<number> {
    try {
      return await this.#parts.disk.stream.read(into);
    } catch (error) {
      throw orEnded(error, this.name);
    }
  }

  async #finish(succeeded: boolean): Promise<void> {
    const { disk, client, transfer, engine, warnings } = this.#parts;
    this.#closing.abort();
    void disk.stream.close();
    disk.download?.close();
    client.close();
    const leftBehind = await transfer.end(succeeded);
    if (leftBehind !== undefined) warnings?.add(leftBehind);
    await engine.close();
  }

  /**
   * Keeps the oVirt engine from ending the transfer as inactive while nothing is downloaded, as happens during a slow
   * write to the target or a long range of zeros.
   */
  async #keepAlive(): Promise<void> {
    const { disk, transfer, clock } = this.#parts;
    const { signal } = this.#closing;
    while (!signal.aborted) {
      const before = disk.fetched?.();
      try {
        await sleep(KEEP_ALIVE_MS, clock, signal);
        if (before !== undefined && disk.fetched?.() !== before) continue;
        await transfer.extend();
        await disk.touch?.();
      } catch {
        // A failed keep-alive is ignored. If the transfer has really ended, the next read fails.
      }
    }
  }
}

class DeltaSource extends ImageioSource {
  override readonly guestDisk = undefined;
  readonly format = "qcow2";
  readonly download: Download | undefined;
  readonly #parent: string;

  constructor(parts: Parts, parent: string) {
    super(parts);
    this.download = parts.disk.download;
    this.#parent = parent;
  }

  openDelta(format: DiskFormat, hostSize: number | undefined): Parsing<DiskImage> {
    return openVolume(format, hostSize, this.#parent);
  }

  explain(error: unknown): SourceError | undefined {
    const explained = orEnded(error, this.name);
    return explained instanceof SourceError ? explained : undefined;
  }
}

/** @throws SourceError if the URL is invalid, or unencrypted although the engine uses TLS */
function locationOf(text: string, engine: OvirtEngine, { http }: ImageioOptions, name: string): SourceLocation {
  const url = parseUrl(text);
  if (url === null || (url.protocol !== "https:" && url.protocol !== "http:")) {
    throw new SourceError(
      "SOURCE_UNAVAILABLE",
      `the oVirt engine at ${engine.host} returned a transfer URL that is not http or https`,
    );
  }
  if (url.protocol === "http:" && engine.isEncrypted && !http.trust.insecure && !http.allowsDowngrade) {
    throw new SourceError("SOURCE_TLS", `${name} is served without encryption by ${url.host}`, {
      remedy: "Enable TLS in the host's imageio daemon, or disable TLS certificate verification.",
    });
  }
  return SourceLocation.parse(url.href, name);
}

/** Rewords an HTTP error whose status means that the transfer no longer exists. Other errors are returned unchanged. */
function orEnded(error: unknown, name: string): unknown {
  if (!(error instanceof SourceError) || !ENDED_STATUSES.includes(error.context.status)) return error;
  return new SourceError("SOURCE_UNAVAILABLE", `the image transfer of ${name} ended before the download was complete`, {
    remedy: "Check the engine's event log for the cause.",
    context: { status: error.context.status },
  });
}
