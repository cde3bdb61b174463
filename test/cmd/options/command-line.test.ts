/**
 * Invalid command lines: every command exits 2 with a one-line message.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as bench from "../../../cmd/bench/bench.ts";
import * as compare from "../../../cmd/compare.ts";
import * as controller from "../../../cmd/controller.ts";
import * as convert from "../../../cmd/convert.ts";
import * as doctor from "../../../cmd/doctor.ts";
import * as importCommand from "../../../cmd/import.ts";
import * as inspect from "../../../cmd/inspect.ts";
import * as map from "../../../cmd/map.ts";
import * as uploadProxy from "../../../cmd/upload-proxy.ts";
import * as upload from "../../../cmd/upload/upload.ts";
import * as worker from "../../../cmd/worker-tasks.ts";
import { exitMeanings } from "../../../importer/contract/outcome.ts";
import { runCommand } from "../../support/process/command-io.ts";

const commands = { compare, controller, convert, doctor, inspect, map };

const wrong: readonly [command: keyof typeof commands, args: readonly string[], sentence: RegExp][] = [
  ["convert", [], /missing required argument 'source'/],
  ["convert", ["a"], /missing required argument 'target'/],
  ["convert", ["a", "b", "secret"], /too many arguments.* but got 3(?!.*secret)/],
  ["convert", ["--frobnicate", "a", "b"], /unknown option '--frobnicate'/],
  ["convert", ["--size", "a", "b"], /missing required argument|not a quantity/],
  ["convert", ["--size", "big", "a", "b"], /"big" is not a quantity of bytes/],
  ["convert", ["--threads", "0", "a", "b"], /integer from 1 to 64/],
  ["convert", ["--threads", "1.5", "a", "b"], /integer from 1 to 64/],
  ["convert", ["--format", "qcow3", "a", "b"], /Allowed choices are .*qcow2/],
  ["convert", ["--preallocate", "some", "a", "b"], /Allowed choices are off, falloc, full/],
  ["convert", ["--progress", "loud", "a", "b"], /Allowed choices/],
  ["convert", ["--checksum", "crc:1", "a", "b"], /md5\|sha1\|sha256\|sha512/],
  ["convert", ["ftp://example.org/a", "b"], /unsupported source scheme ftp:\/\//],
  ["convert", ["-pn", "a", "b"], /-n needs a block device.*--force/],
  ["convert", ["-n", "a", "rbd:pool/b"], /-n needs a block device.*rbd map/],
  ["convert", ["-O", "host_device", "a", "b"], /-O host_device needs a block device/],
  ["convert", ["-t", "some", "a", "b"], /Allowed choices are none/],
  ["convert", ["-S", "some", "a", "b"], /not a quantity/],
  ["convert", ["-O", "qed", "a", "b"], /only raw, qcow2, .*Use qemu-img convert/],
  ["convert", ["-O", "qcow2", "-o", "refcount_bits=8", "a", "b"], /-o "refcount_bits=8" is not supported for qcow2/],
  [
    "convert",
    ["-HX-Token:hunter2", "a", "b"],
    /^decant: unknown option '-H'\. Put the header in a file and use --header-file/,
  ],
  ["map", ["--header=X-Token:hunter2", "a"], /^decant: unknown option '--header'\. Put/],
  ["inspect", ["-k", "a"], /'-k'.*--insecure/],
  ["inspect", [], /missing required argument 'source'/],
  ["inspect", ["--nope", "a"], /unknown option '--nope'/],
  ["map", [], /missing required argument 'source'/],
  ["map", ["--json", "--svg", "x.svg", "a"], /--json and --svg are mutually exclusive/],
  ["compare", ["a"], /missing required argument 'b'/],
  ["convert", ["-o", "raw", "a", "b"], /not a format\. Write -O raw/],
  ["compare", ["--loose", "a", "b"], /unknown option '--loose'/],
  ["controller", [], /no worker image is configured/],
  ["controller", ["--worker-image", "a", "--max-imports", "many"], /integer from 0 to 1000000, got "many"/],
  ["controller", ["--worker-image", "a", "--metrics-port", "65536"], /integer from 0 to 65535/],
  ["controller", ["here"], /too many arguments/],
  ["doctor", ["a", "b"], /too many arguments/],
];

describe("the command line", () => {
  for (const [name, args, sentence] of wrong) {
    it(`refuses decant ${[name, ...args].join(" ")}`, async () => {
      const { status, stdout, stderr } = await runCommand(commands[name], args);
      assert.equal(status, 2);
      if (args.includes("--json")) {
        assert.match((JSON.parse(stdout) as { error: { message: string } }).error.message, sentence);
        return;
      }
      assert.equal(stdout, "");
      assert.match(stderr, sentence);
      assert.match(stderr, /^decant: .* \[USAGE\]\n$/);
      assert.ok(!stderr.includes("error: "), "commander's own prefix");
    });
  }

  for (const [name, command] of Object.entries(commands)) {
    it(`shows the help of ${name}, with its exit codes`, async () => {
      const { status, stdout, stderr } = await runCommand(command, ["--help"]);
      assert.deepEqual([status, stderr], [0, ""]);
      assert.ok(stdout.startsWith(`Usage: decant ${name} `), stdout.slice(0, 60));
      assert.match(stdout, /Exit codes:/);
      assert.doesNotMatch(stdout, /^.{81}/m);
      if (["compare", "controller", "doctor"].includes(name)) return; // they have their own exit codes
      for (const [exit, meaning] of exitMeanings) assert.match(stdout, new RegExp(`^ +${exit} +${meaning}`, "m"));
    });
  }

  for (const [name, command] of Object.entries({
    ...commands,
    bench,
    import: importCommand,
    upload,
    "upload-proxy": uploadProxy,
    worker,
  })) {
    it(`fits -h of ${name} on one screen, with examples that parse`, async () => {
      const { status, stdout, stderr } = await runCommand(command, ["-h"]);
      assert.deepEqual([status, stderr], [0, ""]);
      assert.ok(stdout.startsWith(`Usage: decant ${name} `));
      assert.match(stdout, /^(?:.{0,80}\n){1,24}$/);
      for (const [, args] of stdout.matchAll(/^ {2}decant \S+ (.*)/gm))
        assert.deepEqual(command.define({ stdout: {}, env: {} }).parseOptions(args.split(" ")).unknown, []);
    });
  }
});
