/**
 * decant upload: sends a local image to a PVC, through the upload proxy.
 */
import { InvalidArgumentError, Option, type Command } from "commander";
import type { Connection } from "../../controller/kube/cluster.ts";
import { redirectPluginNotices } from "../../controller/kube/login-plugin.ts";
import { IN_SETTINGS } from "../../importer/options.ts";
import { warningText, isNote, type ShownWarning } from "../../importer/contract/disk-warnings.ts";
import { EXIT_OK } from "../../importer/contract/outcome.ts";
import { Interrupted, UsageError } from "../../importer/errors.ts";
import { parseChecksum, withAlgorithm } from "../../importer/io/checksum.ts";
import { orInterrupted } from "../../importer/system/or-interrupted.ts";
import { HELP_SHOWN, newCommand, parseCommand, secondsArgument } from "../options/command-line.ts";
import {
  acceptOption,
  exitCodesHelp,
  forceShareOption,
  formatOption,
  memberOption,
  quantityArgument,
  strictOption,
} from "../options/image-options.ts";
import { connectAsKubectl } from "../options/kubectl-options.ts";
import type { CommandIo } from "../output/command-io.ts";
import { writeWrapped } from "../output/wrap-text.ts";
import { progressDisplay, type ProgressStyle } from "../output/progress-display.ts";
import { showBytes } from "../output/units.ts";
import { LocalImage, type ImageFlags } from "./local-image.ts";
import { ProxyClient } from "./proxy-client.ts";
import { findProxy, type ProxyFlags } from "./proxy-route.ts";
import { ResumableUpload } from "./resumable-upload.ts";
import { scratchWarning } from "./scratch-space.ts";
import { defaultSize, UploadTarget, type StorageFlags } from "./upload-target.ts";
import { CommonOption } from "../options/short-help.ts";

interface UploadFlags extends ImageFlags, ProxyFlags, StorageFlags {
  readonly namespace?: string;
  readonly context?: string;
  readonly kubeconfig?: string;
  readonly wait: number;
  readonly json?: true;
  readonly progress: ProgressStyle;
}

const HELP = `It creates the DataVolume unless one, or a PVC, of that name already waits for an upload. After an interruption the same
command resumes. Holes and zeros are not sent, and a digest of the transfer is verified before the disk is committed.

Examples:
  decant upload disk.qcow2 my-disk
  decant upload -n vms --size 40Gi --storage-class fast appliance.ova my-disk
  decant upload --link --size 20Gi my-disk

${exitCodesHelp()}`;

const VOLUME_MODES = ["Filesystem", "Block"];

const SHORT_EXAMPLES = ["disk.qcow2 my-disk", "-n vms --size 40Gi appliance.ova my-disk", "--link --size 20Gi my-disk"];

export function define(io: CommandIo): Command {
  const choice = (flags: string, text: string, ...values: string[]): Option => new Option(flags, text).choices(values);
  return newCommand("upload", "Uploads an image to a PVC.", HELP, io, SHORT_EXAMPLES)
    .usage("[options] <image> <name>\n       decant upload [options] --link <name>")
    .argument("[image]", "a file or block device, in any format that decant converts")
    .argument("[name]", "name of the DataVolume and its PVC")
    .optionsGroup("Cluster options:")
    .addOption(new CommonOption("-n, --namespace <name>", "namespace; default: the context's"))
    .option("--context <name>", "kubeconfig context; default: the current one")
    .option("--kubeconfig <file>", "kubeconfig file; default: $KUBECONFIG, else ~/.kube/config")
    .optionsGroup("Volume options:")
    .addOption(
      new CommonOption(
        "--size <size>",
        "size of a new DataVolume; default: fits the image",
        "size of a new DataVolume",
      ).argParser(quantityArgument),
    )
    .addOption(new CommonOption("--storage-class <name>", "for a new DataVolume", "storage class of a new DataVolume"))
    .addOption(
      choice("--access-mode <mode>", "for a new DataVolume", "ReadWriteOnce", "ReadWriteMany", "ReadWriteOncePod"),
    )
    .addOption(
      new CommonOption("--volume-mode <mode>", "for a new DataVolume", "Filesystem or Block")
        .choices(VOLUME_MODES)
        .argParser(volumeModeArgument),
    )
    .option(
      "--scratch-size <size>",
      "scratch space of a new DataVolume, or 0; default: what the image can need",
      quantityArgument,
    )
    .addOption(new Option("--force-bind", "the default, as virtctl spells it").default(true).hideHelp())
    .option("--no-force-bind", "on WaitForFirstConsumer storage, wait for a consumer instead of binding at once")
    .optionsGroup("Source options:")
    .addOption(formatOption())
    .addOption(memberOption())
    .addOption(new CommonOption("--archive", "unpack a tar into the volume as files"))
    .addOption(
      new CommonOption(
        "--checksum <[algorithm:]hex>",
        "expected checksum of the file: md5, sha1, sha256 or sha512",
        "expected checksum of the file",
      ).argParser(checksumArgument),
    )
    .addOption(strictOption())
    .addOption(acceptOption())
    .addOption(forceShareOption())
    .optionsGroup("Proxy options:")
    .addOption(
      new CommonOption(
        "--proxy-url <url>",
        "default: CDIConfig's uploadProxyURL, else through the API server",
        "the upload proxy",
      ),
    )
    .option("--cacert <file>", "also trust this CA for the proxy")
    .option("--insecure", "skip TLS certificate verification of the proxy")
    .option(
      "--wait <seconds>",
      "how long to wait for the volume, or for a lost connection",
      secondsArgument("--wait"),
      300,
    )
    .optionsGroup("Output options:")
    .addOption(
      new CommonOption(
        "--link",
        "print a link to the browser upload page instead of uploading",
        "print a link to the browser upload page",
      ),
    )
    .option("--json", "print one JSON object instead of the summary")
    .addOption(
      choice("--progress <style>", "how to show progress", "auto", "bar", "plain", "json", "none").default("auto"),
    );
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const command = define(io);
  if (parseCommand(command, args) === HELP_SHOWN) return EXIT_OK;
  const flags = command.opts<UploadFlags>();
  if (command.args.length !== (flags.link ? 1 : 2)) {
    throw new UsageError("expected an image and a name, or --link and a name");
  }

  const [first = "", name = first] = command.args;
  using image = flags.link ? undefined : new LocalImage(first, flags);
  const connection = await connectAsKubectl(flags, io);
  try {
    await orInterrupted(upload(image, name, connection, flags, io), io.signal);
    return EXIT_OK;
  } catch (error) {
    throw io.signal.aborted ? new Interrupted("interrupted; the same command resumes the upload") : error;
  } finally {
    connection.close();
  }
}

async function upload(
  image: LocalImage | undefined,
  name: string,
  connection: Connection,
  flags: UploadFlags,
  io: CommandIo,
): Promise<void> {
  const { signal } = io;
  const namespace = flags.namespace ?? connection.namespace ?? "default";
  const warn = (text: string): void =>
    flags.progress === "json"
      ? io.stderr.write(`${JSON.stringify({ message: text })}\n`)
      : writeWrapped(io.stderr, `${text}\n`);
  if (flags.progress === "json" && !io.stderr.isTTY) redirectPluginNotices(warn);
  const notify = flags.progress === "none" ? () => undefined : warn;
  const waiting = { waitMs: flags.wait * 1000, notify, signal };
  const target = new UploadTarget(connection, namespace, name, waiting);
  const told = new Map<string, ShownWarning>();
  const tell = (warnings: readonly ShownWarning[]): void => {
    for (const warning of warnings.filter(({ code }) => !told.has(code))) {
      told.set(warning.code, warning);
      warn(`${isNote(warning) ? "note" : "warning"}: ${warningText(warning)}`);
    }
  };
  // Validate everything before creating any object.
  await image?.check(signal);
  for (const text of connection.warnings ?? []) warn(`warning: ${text}`);
  const route = await findProxy(connection, flags, io.env);
  for (const text of route.warnings ?? []) warn(`warning: ${text}`);
  if (image === undefined && !route.isDirect) {
    throw new UsageError("--link requires the upload proxy's URL", {
      remedy: `Pass --proxy-url, or set uploadProxyURLOverride ${IN_SETTINGS}.`,
    });
  }
  const exists = await target.exists(flags, warn);
  tell(image?.judge(target.tolerance) ?? []);
  if (!exists) {
    const size = flags.size ?? defaultSize(await image?.virtualSize(notify, signal), flags);
    if (size === undefined) throw new UsageError(`--size is required to create the DataVolume ${name}`);
    await target.create({ ...flags, size }, image?.maxSpill);
  } else if (flags.forceBind) await target.forceBind();
  await target.untilReady();

  if (image === undefined) {
    const link = `${route.url}/#${await target.newToken()}`;
    notify("Open this link and choose a file within five minutes:");
    return io.stdout.write(`${flags.json ? JSON.stringify({ namespace, name, link }) : link}\n`);
  }
  if (image.maxSpill && flags.scratchSize === undefined) {
    const warning = scratchWarning(await target.scratchSpace(), image.maxSpill);
    if (warning !== undefined) warn(warning);
  }
  const display = progressDisplay(flags.json && flags.progress === "auto" ? "none" : flags.progress, io);
  const proxy = new ProxyClient(route, () => target.newToken(), signal);
  const transfer = new ResumableUpload(proxy, image, { ...waiting, onProgress: display?.update });
  const { bytesSent, resumes, warnings } = await orInterrupted(transfer.run(), signal).finally(display?.stop);
  tell(warnings);
  tell(await target.untilSucceeded());
  const all = [...told.values()];
  const found = { warnings: all.filter((warning) => !isNote(warning)), notes: all.filter(isNote) };
  if (flags.json)
    io.stdout.write(`${JSON.stringify({ namespace, name, storedSize: image.size, bytesSent, resumes, ...found })}\n`);
  else io.stderr.write(`Uploaded to ${namespace}/${name}: sent ${showBytes(bytesSent)} of ${showBytes(image.size)}\n`);
}

function checksumArgument(text: string): string {
  const { algorithm, hex } = parseChecksum(withAlgorithm(text));
  return `${algorithm}:${hex}`;
}

/** virtctl spells them in lower case. */
function volumeModeArgument(text: string): string {
  const mode = VOLUME_MODES.find((known) => known.toLowerCase() === text.toLowerCase());
  if (mode === undefined) throw new InvalidArgumentError(`Allowed choices are ${VOLUME_MODES.join(", ")}.`);
  return mode;
}
