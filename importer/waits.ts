/**
 * What an import can wait for at its source. Each text completes "waiting for …".
 */
export const WAITS = [
  "the server to answer",
  "a busy server",
  "the source to stop changing",
  "another task of the VM",
  "vSphere to prepare the export",
  "vSphere to list the changed areas",
  "the ESXi host to send data",
  "oVirt to release the locked disk",
  "oVirt to prepare the transfer",
  "oVirt to list the disk's extents",
] as const;

export type Wait = (typeof WAITS)[number];
