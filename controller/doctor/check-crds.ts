/**
 * Asks the API server whether it would accept our CRDs. If it would not, decant's controller cannot start, and an
 * administrator should learn that before stopping CDI.
 */
import { truncate } from "../api/truncate.ts";
import { allCrds } from "../crds/all-crds.ts";
import { ApiError } from "../kube/api-error.ts";
import type { Check, Client } from "./check.ts";

const MAX_MESSAGE_BYTES = 400;

export async function checkCrds(client: Pick<Client, "dryRun">, crds = allCrds()): Promise<readonly Check[]> {
  const checks: Check[] = [];
  for (const crd of crds) {
    try {
      await client.dryRun(crd);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // The API server validates an object before it checks the name, so AlreadyExists means that the CRD is valid.
      if (error.alreadyExists) continue;
      const found = truncate(error.message, MAX_MESSAGE_BYTES);
      // A dry run needs permission to create CRDs, which a user who runs the otherwise read-only checks may lack. So a
      // denial is not reported as a problem.
      if (error.status === 403) return [...checks, { name: "CRDs not checked", found }];
      const remedy =
        "The controller cannot start on this cluster, so leave CDI running if you have it. decant needs Kubernetes 1.30 or newer";
      checks.push({ name: "CRD refused", found, remedy });
    }
  }
  return checks;
}
