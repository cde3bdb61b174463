/**
 * The files that derive from the chart and from the version in package.json. The chart is the source of the plain manifests.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { VERSION } from "../controller/api/version.ts";

export const ROOT = path.dirname(import.meta.dirname);

const HEADER = "# Made from deploy/chart by `npm run manifests`.\n";
/** Without a cluster, some builds of helm assume an older one than the chart accepts. */
const OLDEST_KUBERNETES = "1.30.0";
const MONITORING = ["--set", "monitoring.serviceMonitor=true,monitoring.prometheusRule=true"];

/** Hand-written files, and where each repeats the version. */
const VERSION_PLACES = {
  Dockerfile: /(?<=org\.opencontainers\.image\.version=")[^"]+/g,
  "deploy/chart/Chart.yaml": /(?<=^(?:version|appVersion): ).+/gm,
  "deploy/examples/job/block.yaml": /(?<=image: decant:).+/g,
  "deploy/examples/job/filesystem.yaml": /(?<=image: decant:).+/g,
  "deploy/examples/job/init-container.yaml": /(?<=image: decant:).+/g,
  "deploy/kustomization.yaml": /(?<=newTag: ).+/g,
};

/** @returns the text of each file, by its path from the root */
export function versionedFiles(): ReadonlyMap<string, string> {
  const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), "utf8");
  return new Map(Object.entries(VERSION_PLACES).map(([file, place]) => [file, read(file).replace(place, VERSION)]));
}

/** The same for the chart's output with its default values. @param helm the program */
export function manifestFiles(helm: string): ReadonlyMap<string, string> {
  return new Map([
    ...render(helm, "deploy", []),
    ...render(helm, "deploy/monitoring", [...MONITORING, "--show-only", "templates/prometheus.yaml"]),
  ]);
}

/** One file for each template. */
function render(helm: string, folder: string, options: readonly string[]): ReadonlyMap<string, string> {
  const args = [
    "template",
    "decant",
    "deploy/chart",
    "--namespace=decant",
    `--kube-version=${OLDEST_KUBERNETES}`,
    ...options,
  ];
  const output = execFileSync(helm, args, { cwd: ROOT, encoding: "utf8" });
  const files = new Map<string, string>();
  for (const [, name, text = ""] of output.matchAll(/^# Source: \S+\/(\S+)\n(.*?)(?=^---$|(?![^]))/gms)) {
    const file = `${folder}/${name}`;
    files.set(file, `${files.has(file) ? `${files.get(file)}---\n` : HEADER}${text.trim()}\n`);
  }
  return files;
}
