/**
 * The alerts with Debian's promtool, and with its Prometheus scraping a real controller on a real API server.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import { ANNOTATIONS, API_VERSION } from "../../controller/api/names.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { freePort, withServerProcess } from "../support/servers/server-process.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";
import { openApi, type Api } from "./api.ts";
import { requireControlPlane, withControlPlane } from "./control-plane.ts";
import { metrics } from "./load/controller-metrics.ts";
import { eventually } from "./e2e/eventually.ts";
import { startController } from "./load/many-imports.ts";
import { stopPrograms } from "./setup/processes.ts";

const skip = requireTools("promtool", "prometheus") || (await requireControlPlane());

const RULES_FILE = path.join(ROOT, "deploy/chart/alerts.yaml");
const RULES = load(fs.readFileSync(RULES_FILE, "utf8")).groups.flatMap(({ rules }) => rules);

const profile = (name: string, labels: string) => `kubevirt_cdi_storageprofile_info{storageclass="${name}",${labels}}`;
const cron = (pending: boolean) =>
  `kubevirt_cdi_dataimportcron_outdated{namespace="a",cron_name="b",pending="${pending}"}`;
const PENDING = "kubevirt_cdi_datavolume_pending";
const DEGRADED = profile("a", 'default="true",degraded="true"');

/** For each alert: samples that fire it, the labels that it then adds, and sets of samples that clear it. */
const CASES = {
  DecantControllerDown: [{ decant_controller_leading: 0 }, {}, [{ decant_controller_leading: 1 }]],
  CDINotReady: [{ kubevirt_cdi_cr_ready: 0 }, {}, [{ kubevirt_cdi_cr_ready: 1 }]],
  DecantDataVolumeFailed: [
    { 'decant_controller_failed_datavolumes{namespace="a",datavolume="b",pod="c"}': 1 },
    { namespace: "a", datavolume: "b" },
    [{}],
  ],
  DecantDataVolumeBlocked: [
    { 'decant_controller_blocked_datavolumes{namespace="a",datavolume="b",reason="c"}': 1 },
    { namespace: "a", datavolume: "b" },
    [{}],
  ],
  CDIDataVolumeUnusualRestartCount: [
    { 'decant_controller_restarting_workers{namespace="a",worker="b"}': 1 },
    { namespace: "a", worker: "b" },
    [{}],
  ],
  CDIDataImportCronOutdated: [
    { [cron(false)]: 1 },
    { namespace: "a", cron_name: "b" },
    [{ [cron(false)]: 0 }, { [cron(true)]: 1 }],
  ],
  CDIStorageProfilesIncomplete: [
    { [profile("a", 'provisioner="b",complete="false"')]: 1 },
    { storageclass: "a", provisioner: "b" },
    [{ [profile("a", 'provisioner="b",complete="true"')]: 1 }],
  ],
  CDINoDefaultStorageClass: [
    { [PENDING]: 2, [profile("a", 'default="false"')]: 1 },
    {},
    [
      { [PENDING]: 0 },
      {},
      ...["default", "virtdefault"].map((label) => ({ [PENDING]: 2, [profile("a", `${label}="true"`)]: 1 })),
    ],
  ],
  CDIMultipleDefaultVirtStorageClasses: [
    { [profile("a", 'virtdefault="true"')]: 1, [profile("b", 'virtdefault="true"')]: 1 },
    {},
    [{ [profile("a", 'virtdefault="true"')]: 1, [profile("a", 'virtdefault="true",pod="next-leader"')]: 1 }],
  ],
  CDIDefaultStorageClassDegraded: [
    { [DEGRADED]: 1 },
    {},
    [
      {},
      { [profile("a", 'default="true",degraded="false"')]: 1 },
      { [DEGRADED]: 1, [profile("b", 'virtdefault="true",degraded="false"')]: 1 },
    ],
  ],
};

/** These need samples that change. */
const RESTARTING = "DecantControllerRestarting";
const SLOW = "DecantImportSlow";

async function testRules(tests: readonly object[]): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const file = path.join(folder, "tests.json");
    fs.writeFileSync(file, JSON.stringify({ rule_files: [RULES_FILE], tests }));
    const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
    assert.equal(status, 0, stdout + stderr);
  });
}

/** The series of a controller's pod, from its process's start time in each minute; `_` while none answers. */
function replica(instance: string, starts: string) {
  const leading = starts.replaceAll(/(?<=^| )\d+/g, "1");
  return [
    { series: `process_start_time_seconds{instance="${instance}"}`, values: starts },
    { series: `decant_controller_leading{instance="${instance}"}`, values: leading },
  ];
}

describe("the alerts", { skip }, () => {
  const looping = Array.from({ length: 6 }, (_, at) => `${at} stale _x7`).join(" ");
  for (const [what, series, firing] of [
    ["fires for a leader that is seen only every nine minutes, and clears", replica("a", `${looping} 9x90`), [35, 55]],
    ["fires for replicas that crash in turn", [...replica("a", "1x9 2x9 3x9"), ...replica("b", "1x14 2x14")], [35, 55]],
    ["ignores one failover", [...replica("a", "1x9 stale 2x130"), ...replica("b", "1x140")], []],
    ["ignores rollouts", [1, 2, 3, 4, 5].flatMap((at) => replica(`${at}`, `_x${at * 5} ${at}x5 stale`)), []],
    ["ignores other programs", replica("a", looping).slice(0, 1), []],
  ] as const) {
    it(`${RESTARTING} ${what}`, async () => {
      const { labels, annotations } = RULES.find(({ alert }) => alert === RESTARTING);
      const expected = [15, 35, 55, 130].map((minute) => ({
        alertname: RESTARTING,
        eval_time: `${minute}m`,
        exp_alerts: firing.some((at) => at === minute) ? [{ exp_labels: labels, exp_annotations: annotations }] : [],
      }));
      await testRules([{ interval: "1m", input_series: series, alert_rule_test: expected }]);
    });
  }

  for (const [what, byLeader, firing] of [
    ["fires for 0.6 % in an hour, until the import ends", ["5+0.01x99 stale"], [70]],
    ["fires across a change of the leader", ["5x30 stale", "_x31 5x120"], [70, 130]],
    ["ignores 1.2 % in an hour", ["5+0.02x140"], []],
    ["ignores an import that has started again", ["90x40 0+0.5x100"], []],
  ] as const) {
    it(`${SLOW} ${what}`, async () => {
      const { labels, annotations } = RULES.find(({ alert }) => alert === SLOW);
      const fired = {
        exp_labels: { ...labels, namespace: "a", datavolume: "b" },
        exp_annotations: { ...annotations, summary: "DataVolume a/b has gained less than 1 % in an hour" },
      };
      const series = byLeader.map((values, pod) => ({
        series: `decant_controller_import_progress_percent{namespace="a",datavolume="b",pod="${pod}"}`,
        values,
      }));
      const expected = [30, 70, 130].map((minute) => ({
        alertname: SLOW,
        eval_time: `${minute}m`,
        exp_alerts: firing.some((at) => at === minute) ? [fired] : [],
      }));
      await testRules([{ interval: "1m", input_series: series, alert_rule_test: expected }]);
    });
  }

  for (const rule of RULES.filter(({ alert }) => alert !== RESTARTING && alert !== SLOW)) {
    it(`${rule.alert} waits, fires and clears under promtool`, async () => {
      const [firing, labels, clearings] = CASES[rule.alert];
      const summary = rule.annotations.summary.replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, name) => labels[name]);
      const fired = { exp_labels: { ...rule.labels, ...labels }, exp_annotations: { ...rule.annotations, summary } };
      const expect = (time: string, alerts: object[]) => ({
        alertname: rule.alert,
        eval_time: time,
        exp_alerts: alerts,
      });
      const tests = clearings.map((clearing) => ({
        interval: "1m",
        // Twenty minutes of each.
        input_series: Object.keys({ ...firing, ...clearing }).map((series) => ({
          series,
          values: [firing, clearing]
            .map((samples) => (series in samples ? `${samples[series]}x19` : "stale _x19"))
            .join(" "),
        })),
        alert_rule_test: [expect("4m", []), expect("19m", [fired]), expect("21m", []), expect("39m", [])],
      }));
      await testRules(tests);
    });
  }

  it("find their series in a Prometheus that scrapes a real leader and its standby, and start for real faults", async () => {
    await withControllers(async (api, ports, folder) => {
      const config = path.join(folder, "prometheus.json");
      const targets = ports.map((port) => `127.0.0.1:${port}`);
      const global = { scrape_interval: "1s", evaluation_interval: "1s" };
      const jobs = [{ job_name: "decant", static_configs: [{ targets }] }];
      fs.writeFileSync(config, JSON.stringify({ global, rule_files: [RULES_FILE], scrape_configs: jobs }));
      const args = (port: number) => [
        `--config.file=${config}`,
        `--storage.tsdb.path=${folder}/data`,
        `--web.listen-address=127.0.0.1:${port}`,
      ];
      await withServerProcess("prometheus", args, async ({ port }) => {
        const ask = async (what: string) =>
          (await (await fetch(`http://127.0.0.1:${port}/api/v1/${what}`)).json()).data;
        const untilAlerts = async (names: readonly string[]) =>
          await eventually(async () => {
            const { alerts } = await ask("alerts");
            assert.deepEqual(new Set(alerts.map(({ labels }) => labels.alertname)), new Set(names));
          });
        const faults = [
          "CDINotReady",
          "CDIStorageProfilesIncomplete",
          "CDIDataImportCronOutdated",
          "DecantDataVolumeFailed",
          "DecantDataVolumeBlocked",
          "CDIDataVolumeUnusualRestartCount",
        ];
        await createFaults(api);
        await untilAlerts([...faults, "CDINoDefaultStorageClass"]);
        for (const name of ["a", "b"]) await createClass(api, name, { [ANNOTATIONS.defaultVirtClass]: "true" });
        await untilAlerts([...faults, "CDIMultipleDefaultVirtStorageClasses", "CDIDefaultStorageClassDegraded"]);

        const used = RULES.flatMap(({ expr }) => expr.match(/\b(?:decant|kubevirt)_\w+/g));
        await eventually(async () => {
          const known = await ask("label/__name__/values");
          assert.deepEqual(
            used.filter((name) => !known.includes(name)),
            [],
          );
        });
        assert.equal((await ask("query?query=up==1")).result.length, 2);
        assert.equal((await ask("query?query=kubevirt_cdi_cr_ready")).result.length, 1);
      });
    });
  });
});

async function withControllers(use: (api: Api, ports: readonly number[], folder: string) => Promise<void>) {
  await withTemporaryFolder(async (folder) => {
    await withControlPlane(async ({ kubeconfig }) => {
      const api = openApi(kubeconfig);
      await createUnreadyProxy(api);
      const ports = [await freePort(), await freePort()];
      const command = [process.execPath, path.join(ROOT, "dist/decant.cjs")] as const;
      const replicas = await Promise.all(ports.map((port) => startController(command, { kubeconfig, folder, port })));
      try {
        await api.until(`/apis/${API_VERSION}/cdiconfigs/config`, (config) => config !== undefined);
        await eventually(async () => void (await Promise.all(ports.map(metrics))));
        await use(api, ports, folder);
      } finally {
        await stopPrograms(replicas);
        api.close();
      }
    });
  });
}

/** Without a ready pod, the installation is not available. */
async function createUnreadyProxy(api: Api): Promise<void> {
  const labels = { app: "proxy" };
  await api.request("POST", "/apis/apps/v1/namespaces/default/deployments", {
    metadata: { name: "decant-upload-proxy" },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: "a", image: "a" }] } },
    },
  });
}

async function createClass(api: Api, name: string, annotations = {}): Promise<void> {
  const storageClass = { metadata: { name, annotations }, provisioner: "example.org/unknown" };
  await api.request("POST", "/apis/storage.k8s.io/v1/storageclasses", storageClass);
}

/** Nothing else runs on this API server, so the test plays the kubelet. */
async function createFaults(api: Api): Promise<void> {
  await api.request("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
  await createClass(api, "plain");

  const create = async (kind: string, name: string, spec: object) => {
    const metadata = { name, annotations: { [ANNOTATIONS.immediateBind]: "" } };
    const address = `/apis/${API_VERSION}/namespaces/default/${kind.toLowerCase()}s`;
    await api.request("POST", address, { apiVersion: API_VERSION, kind, metadata, spec });
  };
  const source = { http: { url: "http://images.example.org/disk.qcow2" } };
  const resources = { requests: { storage: "1Gi" } };
  const spec = { source, pvc: { storageClassName: "plain", accessModes: ["ReadWriteOnce"], resources } };
  await create("DataVolume", "classless", { source, storage: { resources } });
  await create("DataImportCron", "os", { schedule: "0 0 * * *", managedDataSource: "os", template: { spec } });
  const message = JSON.stringify({ message: "the image is damaged", terminal: true });
  for (const [name, container] of [
    ["damaged", { restartCount: 0, state: { terminated: { exitCode: 0, message } } }],
    ["running", { restartCount: 0, ready: true, state: { running: {} } }],
    ["crashing", { restartCount: 4, state: { waiting: { reason: "CrashLoopBackOff" } } }],
  ] as const) {
    await create("DataVolume", name, spec);
    const worker = `/api/v1/namespaces/default/pods/importer-${name}`;
    await api.until(worker, (pod) => pod !== undefined);
    const containerStatuses = [{ name: "importer", image: "a", imageID: "a", ready: false, ...container }];
    await api.request("PATCH", `${worker}/status`, { status: { phase: "Running", containerStatuses } });
  }
  // No worker can be scraped here, and the controller keeps the last progress.
  const running = `/apis/${API_VERSION}/namespaces/default/datavolumes/running`;
  await api.request("PATCH", "/api/v1/namespaces/default/persistentvolumeclaims/running/status", {
    status: { phase: "Bound" },
  });
  await api.until(running, (found) => found?.status?.phase === "ImportInProgress");
  await api.request("PATCH", `${running}/status`, { status: { progress: "1.00%" } });
}
