/** The admission policy that guards primes (plan/data-volume/prime/mark.ts). */
import { ADMISSION_POLICY, ADMISSION_POLICY_BINDING } from "../api/kinds.ts";
import { CLAIM_POLICY } from "../api/names.ts";
import type { ApiClient } from "./api-client.ts";

export const WITHOUT_CLAIM_POLICY = "tenants can exceed their storage quotas";

export async function hasClaimPolicy(client: Pick<ApiClient, "find">): Promise<boolean> {
  const policy = await client.find(ADMISSION_POLICY, CLAIM_POLICY);
  return policy !== undefined && (await client.find(ADMISSION_POLICY_BINDING, CLAIM_POLICY)) !== undefined;
}
