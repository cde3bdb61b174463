/**
 * Resolves `localhost` to loopback without a resolver (RFC 6761, section 6.3), because a container may have no hosts
 * file. Other names go to the system's resolver.
 */
import dns from "node:dns";
import type { LookupFunction } from "node:net";

const THIS_MACHINE = [
  { address: "127.0.0.1", family: 4 },
  { address: "::1", family: 6 },
];

export const localLookup: LookupFunction = (hostname, options, callback) => {
  if (hostname.toLowerCase() !== "localhost") {
    dns.lookup(hostname, options, callback);
    return;
  }
  const wanted = options.family;
  const found = THIS_MACHINE.filter(({ family }) => (wanted !== 4 && wanted !== 6) || wanted === family);
  const [first] = found;
  if (options.all === true) callback(null, found);
  else callback(null, first?.address ?? "127.0.0.1", first?.family ?? 4);
};

/**
 * By default, Node.js gives each address of a host except the last only 250 ms to connect. A round trip to a distant
 * server takes longer, so the timeout is raised.
 */
export const CONNECT_OPTIONS = { lookup: localLookup, autoSelectFamilyAttemptTimeout: 2000 };
