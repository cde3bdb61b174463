/**
 * Writes what derives from the version and the chart: `npm run manifests`. It needs helm on PATH.
 */
import fs from "node:fs";
import path from "node:path";
import { ROOT, manifestFiles, versionedFiles } from "./manifest-files.ts";

// The version first, since the chart's output contains it.
for (const [file, text] of versionedFiles()) fs.writeFileSync(path.join(ROOT, file), text);
for (const [file, text] of manifestFiles("helm")) fs.writeFileSync(path.join(ROOT, file), text);
