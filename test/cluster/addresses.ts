/**
 * The addresses of the test cluster. All of them are routed to local interfaces.
 */

/** Services, nodes and pods. */
export const CLUSTER_RANGE = "10.87.0.0/16";
export const SERVICE_RANGE = "10.87.0.0/24";
export const API_ADDRESS = { ip: "10.87.0.1", port: 443 };
export const DNS_ADDRESS = "10.87.0.10";
/** Where pods reach this machine. */
export const HOST_ADDRESS = "10.87.1.10";
export const HOST_NAME = "host.test";
