/**
 * What a person sees of an import: `kubectl get dv -w` while it goes on, and `kubectl describe` when it fails.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { readState } from "../state.ts";
import { clusterWithController } from "./controller.ts";
import { slowly, withServedImages } from "./served-images.ts";

const MIB = 1024 * 1024;
const MAX_LINES = 12;

const skip = requireRunningCluster() || requireTools("nginx");

describe("kubectl", { skip }, () => {
  const cluster = clusterWithController();

  it("get dv -w shows an import's progress through to Succeeded, without repeated lines", async () => {
    await withServedImages(
      cluster,
      async ({ imports, urlOf, write }) => {
        // About 16 s on one connection: long enough for several progress updates.
        write("disk", baseDisk(2 * MIB));
        const lines = await whileWatching(imports.namespace, async () => {
          await imports.start("disk", { http: { url: urlOf("disk") } });
          await imports.untilSucceeded("disk");
        });
        const [header = "", ...rows] = lines;
        assert.deepEqual(header.split(/\s+/), ["NAME", "PHASE", "PROGRESS", "RESTARTS", "AGE", "REASON"]);
        const beforeAge = (row) =>
          row
            .split(/ +\d+[ms]/)[0]
            .split(/ +/)
            .slice(1)
            .join(" ");
        const said = rows.map(beforeAge).filter((row) => row !== "");
        assert.match(rows.at(-1), / Completed$/);
        assert.equal(said.at(-1), "Succeeded 100.0%", lines.join("\n"));
        assert.ok(
          said.some((row) => /^ImportInProgress \d+\.\d\d%$/.test(row)),
          lines.join("\n"),
        );
        const repeated = said.filter((row, index) => row === said[index - 1]);
        // A worker that starts slowly has a reason of its own.
        assert.ok(repeated.length <= 1 && repeated.every((row) => row === "ImportScheduled N/A"), lines.join("\n"));
        assert.ok(said.length >= 3 && said.length <= MAX_LINES, lines.join("\n"));
      },
      slowly(MIB / 8),
    );
  });

  it("describe dv shows a failure's cause in one line, and get dv its restart count", async () => {
    await withServedImages(cluster, async ({ imports, urlOf }) => {
      await imports.start("gone", { http: { url: urlOf("nothing-here") } });
      await imports.until("gone", ({ status }) => (status?.restartCount ?? 0) > 0);
      await imports.untilStopped("gone", "Error", /404/);
      const text = await cluster.kubectl(["describe", "dv", "gone", "-n", imports.namespace]);
      const why = text.split("\n").filter((line) => /^\s+Message:.*404/.test(line));
      assert.equal(why.length, 1, text);
      assert.match(text, /^\s+Warning\s+Error\s.*404/m);
      const row = await cluster.kubectl(["get", "dv", "gone", "-n", imports.namespace, "--no-headers"]);
      assert.match(row, /^gone\s+ImportInProgress\s+N\/A\s+[1-9]\d*\s/);
      const { status } = await imports.untilStopped("gone", "Error", /404/);
      assert.equal(status.reason, "SourceNotFound");
    });
  });

  it("get shows the reason of a stuck DataVolume, a broken cron and its DataSource", async () => {
    await withServedImages(cluster, async ({ imports }) => {
      const { namespace } = imports;
      const storage = {
        accessModes: ["ReadWriteOnce"],
        storageClassName: "misspelt",
        resources: { requests: { storage: "16Mi" } },
      };
      const template = { spec: { source: { pvc: { namespace, name: "missing" } }, storage } };
      for (const [kind, name, spec] of [
        ["DataVolume", "no-class", { source: { blank: {} }, storage }],
        ["DataImportCron", "os", { schedule: "0 3 * * *", managedDataSource: "os", template }],
      ]) {
        const path = `/apis/cdi.kubevirt.io/v1beta1/namespaces/${namespace}/${kind.toLowerCase()}s`;
        await cluster.api.request("POST", path, {
          apiVersion: "cdi.kubevirt.io/v1beta1",
          kind,
          metadata: { name },
          spec,
        });
      }
      const shows = async (kind: string, table: RegExp) => {
        let text = "";
        for (const deadline = Date.now() + 60_000; !table.test(text) && Date.now() < deadline; await sleep(200))
          text = await cluster.kubectl(["get", kind, "-n", namespace]);
        assert.match(text, table);
      };
      await shows("dv", /^no-class .* (?:ErrClaimNotValid|ProvisioningFailed)$/m);
      await shows(
        "dataimportcron",
        /^NAME +FORMAT +UP-TO-DATE +LAST-IMPORT +REASON\nos +pvc +False +(?:PollFailed|NoDigest)$/m,
      );
      await shows("datasource", /^NAME +AGE +READY +REASON\nos +\d+s +False +NoSource$/m);
    });
  });

  /** @returns what it wrote, without empty lines */
  async function whileWatching(namespace: string, use: () => Promise<void>): Promise<string[]> {
    const args = ["--kubeconfig", cluster.kubeconfig, "get", "dv", "-w", "-n", namespace];
    const child = spawn(readState()?.running?.kubectl ?? "", args, { stdio: ["ignore", "pipe", "inherit"] });
    let text = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => (text += part));
    const ended = new Promise((resolve) => child.on("close", resolve));
    try {
      await use();
      // The last line is on its way.
      const deadline = Date.now() + 10_000;
      while (!text.includes("Succeeded") && Date.now() < deadline) await sleep(50);
    } finally {
      child.kill();
      await ended;
    }
    return text.split("\n").filter((line) => line !== "");
  }
});
