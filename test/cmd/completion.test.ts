import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { it } from "node:test";
import { runDecant } from "../support/process/run-decant.ts";

it("completes commands, options and their choices in bash, and leaves files to the shell", async () => {
  const { stdout: script } = await runDecant(["completion", "bash"]);
  for (const [line, expected] of Object.entries({
    con: "convert controller",
    "convert disk.qcow2 --follow": "--follow --follow-dir",
    "convert --preallocate f": "falloc full",
    "info -f q": "qcow2",
    "convert --format = qc": "qcow2",
    "convert --format=qc": "--format=qcow2",
    "completion z": "zsh",
    "convert con": "",
  })) {
    const input = `${script}COMP_WORDS=(decant ${line}); COMP_CWORD=${line.split(" ").length}; _decant; echo "\${COMPREPLY[*]}"`;
    assert.equal(execFileSync("bash", { input, encoding: "utf8" }).trim(), expected, line);
  }
});
