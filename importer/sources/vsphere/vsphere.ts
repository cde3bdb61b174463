/**
 * Reads a disk of a vSphere VM through the public API, without VDDK: by an export lease, else from the datastore.
 *
 * The VM is never changed. It must be powered off, unless a snapshot is named.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { advise, type Remedy } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { SourceError } from "../../errors.ts";
import type { BasicAuth } from "../../network/basic-auth.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { systemClock, type Clock } from "../../http/timing/clock.ts";
import { plainText } from "../../network/redact.ts";
import { requireThumbprint } from "../../network/thumbprint.ts";
import type { Resources } from "../../system/resources.ts";
import type { DiskList, Source } from "../source.ts";
import { chooseTransport, type ChosenDisk, type OpenTransport } from "./choose-transport.ts";
import type { VirtualDisk } from "./disks.ts";
import { whyNoFlatFile } from "./flat-file.ts";
import { Inventory, revisionOf, type VmState } from "./inventory.ts";
import { chooseLogin, parseLocator, type VmAddress } from "./locator.ts";
import { Session } from "./session.ts";
import { SessionScope } from "./session-scope.ts";
import { VmFinder } from "./vm-finder.ts";
import { waitWhileBusy } from "./wait-while-busy.ts";
import type { Warnings } from "../../warnings.ts";

export interface VsphereOptions {
  readonly http: HttpOptions;
  /** Cancels the import. */
  readonly signal: AbortSignal;
  /**
   * The caller's cleanup list. The vSphere logout is added to it, so that the caller can wait for the logout even if
   * opening the source is interrupted.
   */
  readonly resources?: Resources | undefined;
  /** The disk's label or file name. If undefined, the VM must have only one disk. */
  readonly member?: string | undefined;
  readonly snapshot?: string | undefined;
  readonly thumbprint?: string | undefined;
  readonly warnings?: Warnings | undefined;
  readonly clock?: Clock;
  /** Opens an export that another program serves, instead of one of vSphere's own transports. */
  readonly openExport?: ((chosen: ChosenDisk) => Promise<OpenTransport>) | undefined;
}

export interface VsphereAddress {
  /** `https://host/sdk` */
  readonly url: URL;
  readonly vm: VmAddress;
  readonly login: BasicAuth;
  /** Added to the remedy of a TLS error. */
  readonly tlsHints?: readonly Remedy[];
}

/**
 * Maps the TLS environment variables of govc (VMware's CLI) to decant's equivalent options, which TLS errors suggest.
 * The variables themselves are ignored, because a setting left over from another tool must not change whom decant
 * trusts.
 */
const GOVC_TLS_OPTIONS = {
  GOVC_INSECURE: OPTION.insecure,
  GOVC_TLS_CA_CERTS: OPTION.cacert,
  GOVC_TLS_KNOWN_HOSTS: OPTION.thumbprint,
};

/**
 * @param http its `auth` holds the credentials from netrc, if any
 * @throws UsageError
 */
export function addressOf(
  name: string,
  { env, http }: { readonly env: Readonly<Record<string, string | undefined>>; readonly http: HttpOptions },
): VsphereAddress {
  const locator = parseLocator(name);
  const tlsHints = Object.entries(GOVC_TLS_OPTIONS)
    .filter(([variable]) => !/^(?:0|false|)$/i.test(env[variable] ?? ""))
    .map(([variable, option]) => advise`decant ignores ${variable}; its equivalent is ${option}. `);
  return {
    ...locator,
    tlsHints,
    login: chooseLogin(locator, env, http.auth?.kind === "basic" ? http.auth : undefined),
  };
}

/** @throws SourceError, UsageError, Interrupted */
export async function openVsphere(address: VsphereAddress, options: VsphereOptions): Promise<Source> {
  const scope = newScope(address, options);
  options.warnings?.watch(() => scope.warnings);
  // `open` is retried while the VM is busy with another task. That task may change the VM's disks, so each attempt
  // looks them up again.
  const open = async (): Promise<Source> => {
    const { inventory, state } = await lookUp(scope, address, options);
    const disk = await inventory.chooseDisk(state, options.member);
    const refusal = refusalOf(state, disk);
    if (refusal !== undefined) throw refusal;
    const name = `${plainText(disk.file)} of ${vmSourceName(state, address)}`;
    const chosen = { scope, inventory, state, disk, name };
    const { transport, how } = await (options.openExport ?? chooseTransport)(chosen);
    scope.transport = transport;
    return {
      ...transport,
      name,
      path: undefined,
      file: undefined,
      capacity: disk.capacity,
      revision: revisionOf(state),
      changeId: disk.changeId,
      transport: how,
      ...(scope.lease === undefined && { confirm: () => requireUnchanged(chosen, options.openExport === undefined) }),
      reopen: () => openVsphere(address, options),
      finish: (succeeded) => scope.end(succeeded),
      close: () => void scope.end(false),
    };
  };
  return await scope.start(() => waitWhileBusy(scope, open)).catch(withGovcHint(address));
}

/** Lists the VM's disks without starting an export. @throws the same errors as `openVsphere` */
export async function listVsphereDisks(address: VsphereAddress, options: VsphereOptions): Promise<DiskList> {
  const scope = newScope(address, options);
  const { state, disks } = await scope
    .start(async () => {
      const { inventory, state } = await lookUp(scope, address, options);
      const { member } = options;
      return { state, disks: member === undefined ? state.disks : [await inventory.chooseDisk(state, member)] };
    })
    .catch(withGovcHint(address));
  await scope.end(true);
  const refusals = disks.flatMap((disk) => refusalOf(state, disk) ?? []);
  const warnings = new Map(refusals.map(({ code, message, remedy }) => [`${message}. ${remedy}`, code]));
  return {
    name: vmSourceName(state, address),
    format: "vmdk",
    disks: disks.map(({ label, file, capacity }) => ({
      label: plainText(label),
      file: plainText(file),
      virtualSize: capacity,
    })),
    warnings: [...[...warnings].map(([message, code]) => ({ code, message })), ...scope.warnings],
  };
}

function newScope({ url, login }: VsphereAddress, options: VsphereOptions): SessionScope {
  const { http, thumbprint, signal, resources, clock = systemClock } = options;
  const thumbprints = thumbprint === undefined ? [] : [requireThumbprint(thumbprint)];
  const scope = new SessionScope(new Session(url, login, { ...http, thumbprints }, clock), signal);
  resources?.use({ close: () => scope.end(false) });
  return scope;
}

async function lookUp(
  { session, signal }: SessionScope,
  { vm }: VsphereAddress,
  { snapshot }: VsphereOptions,
): Promise<{ readonly inventory: Inventory; readonly state: VmState }> {
  const inventory = new Inventory(session, { signal });
  return { inventory, state: await inventory.readState(await new VmFinder(session, signal).find(vm), snapshot) };
}

/**
 * Adds hints to a TLS error, since a user who logs in with govc's variables may expect its TLS variables to apply too.
 */
function withGovcHint({ tlsHints = [] }: VsphereAddress): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof SourceError) || error.code !== "SOURCE_TLS" || tlsHints.length === 0) throw error;
    const { code, message, advice = "", context } = error;
    throw new SourceError(code, message, { remedy: [...tlsHints, advice], context });
  };
}

function vmSourceName({ vm, snapshot }: VmState, { url }: VsphereAddress): string {
  const at = snapshot === undefined ? "" : ` at snapshot ${quoted(snapshot.path.at(-1) ?? "")}`;
  return `VM ${quoted(vm.name)}${at} on ${url.host}`;
}

/** The error for a disk that may change while it is read. */
function refusalOf({ vm, snapshot }: VmState, disk: VirtualDisk): SourceError | undefined {
  if (snapshot !== undefined) {
    if (!disk.isIndependent) return undefined;
    return new SourceError("SOURCE_NOT_FOUND", `the disk ${quoted(disk.file)} is independent, so no snapshot has it`, {
      remedy: "Power the VM off, and import the disk without a snapshot.",
    });
  }
  if (vm.powerState === "poweredOff") return undefined;
  const state = vm.powerState === "suspended" ? "suspended" : "running";
  return new SourceError("SOURCE_IN_USE", `the VM ${quoted(vm.name)} is ${state}`, {
    remedy: advise`Power it off, or take a snapshot and name it with ${OPTION.snapshot}.`,
  });
}

/**
 * Checks that the disk cannot have changed while its flat file or its NBD export was read. Unlike a lease, those do not
 * stop anybody from starting the VM or deleting the snapshot.
 */
async function requireUnchanged({ scope, state, disk, name }: ChosenDisk, isFlatFile: boolean): Promise<undefined> {
  // A failure would discard the finished copy, so this waits for a vCenter that is away.
  const inventory = new Inventory(scope.session, { signal: scope.signal, policy: "continuation" });
  const { vm } = await inventory.readState(state.vm.reference, undefined);
  const now = { ...state, vm };
  const isFrozen =
    state.snapshot === undefined
      ? vm.revision === state.vm.revision
      : vm.snapshots.some(({ reference }) => reference.id === state.snapshot?.reference.id);
  const obstacle = refusalOf(now, disk) ?? (isFlatFile ? whyNoFlatFile(now, disk) : undefined);
  if (isFrozen && obstacle === undefined) return;
  throw new SourceError("SOURCE_CHANGED", `${name} may have changed: the VM was started or modified meanwhile`, {
    // After a change, an export that another program serves may be gone or stale.
    context: isFlatFile ? { restart: "from-zero" } : {},
  });
}
