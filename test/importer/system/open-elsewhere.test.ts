import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { describe, it } from "node:test";
import { isOpenElsewhere } from "../../../importer/system/open-elsewhere.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireNamespaces } from "../../support/tools.ts";

const KERNELS = {
  "as it is": (info) => info,
  "without inodes": (info) => info.replace(/^ino:.*\n/m, ""),
  "with the same inode on every filesystem": (info) => info.replace(/^ino:.*/m, "ino:\t2"),
};

for (const [kernel, rewrite] of Object.entries(KERNELS)) {
  /** Looks for the file while another process has the descriptor 9 that `script` opens. */
  const beside = (context, script, ...under) =>
    withTemporaryFolder(async (cwd) => {
      using stack = new DisposableStack();
      const fd = stack.adopt(fs.openSync(`${cwd}/file`, "w"), fs.closeSync);
      const [command, ...args] = [...under, "sh", "-ec", `${script}; echo; exec cat`];
      const other = stack.use(spawn(command, args, { cwd }));
      await once(other.stdout, "data");
      const read = fs.readFileSync;
      context.mock.method(fs, "readFileSync", (name) => rewrite(read(name, "utf8")));
      const { mock } = context.mock.method(fs, "statSync");
      const isOpen = isOpenElsewhere(fd);
      return { isOpen, isAsked: mock.calls.some((call) => call.arguments[0] === `/proc/${other.pid}/fd/9`) };
    });

  describe(`isOpenElsewhere, with fdinfo ${kernel},`, () => {
    it("finds the file under another name", async (context) => {
      assert.deepEqual(await beside(context, "ln file link; exec 9<link"), { isOpen: true, isAsked: true });
    });

    it("finds it on a detached mount of another namespace", { skip: requireNamespaces() }, async (context) => {
      const script = "mkdir m; mount --bind . m; exec 9<m/file; umount -l m";
      assert.deepEqual(await beside(context, script, "unshare", "-m"), { isOpen: true, isAsked: true });
    });

    it(
      "does not ask another filesystem about a file of the same name",
      { skip: requireNamespaces() },
      async (context) => {
        const script = "mkdir m; mount -t tmpfs none m; exec 9>m/file";
        assert.deepEqual(await beside(context, script, "unshare", "-m"), { isOpen: false, isAsked: false });
      },
    );
  });
}
