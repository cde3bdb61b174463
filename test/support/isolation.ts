/**
 * Keeps tests and benchmarks away from every host but their own.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";

/** Without keys, the AWS and Google libraries would ask the machine's metadata service for real credentials. */
export const NO_CLOUD_METADATA = { AWS_EC2_METADATA_DISABLED: "true", METADATA_SERVER_DETECTION: "none" };

/** Linux delivers connections to 0.0.0.0 over loopback too. */
export const LOOPBACK = ["127.0.0.0/8", "0.0.0.0/32", "::1/128"];

const GUARD_VARIABLES = ["NODE_OPTIONS", "DECANT_TEST_SUBNETS", "DECANT_TEST_NETWORK_LOG"];

/** The developer's own proxies and cloud accounts. */
const AMBIENT = /^(?:(?:https?|all|no)_proxy$|AWS_|GOOGLE_|GCE_)/i;

/** The base of every environment that a test builds from scratch. */
export function isolatedEnv(): Record<string, string | undefined> {
  return { ...NO_CLOUD_METADATA, ...Object.fromEntries(GUARD_VARIABLES.map((name) => [name, process.env[name]])) };
}

/** Calls `use` with an environment in which Node.js programs can reach only `subnets`. */
export function withNetworkGuard<T>(subnets: readonly string[], use: (env: NodeJS.ProcessEnv) => T): T {
  // A copy, because other users may not be able to read the checkout.
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-guard-"));
  const guard = path.join(folder, "network-guard.cjs");
  try {
    fs.chmodSync(folder, 0o755);
    fs.copyFileSync(path.join(import.meta.dirname, "network-guard.cjs"), guard);
    fs.chmodSync(guard, 0o644);
    return use({
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !AMBIENT.test(name))),
      ...NO_CLOUD_METADATA,
      NODE_OPTIONS: `--require ${JSON.stringify(guard)}`,
      DECANT_TEST_SUBNETS: subnets.join(","),
      DECANT_TEST_NETWORK_LOG: undefined,
    });
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}
