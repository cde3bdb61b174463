/**
 * Preloaded into every Node.js process of a test run (isolation.ts). It blocks connections and DNS queries
 * that would leave the test hosts, and fails the test file even if the code under test swallows the error.
 * Threads inherit it, except for decant's own, which take no preload and load no network code.
 *
 * Plain CommonJS, so that processes whose memory is measured do not load the TypeScript parser for it.
 */
const dns = require("node:dns");
const fs = require("node:fs");
const net = require("node:net");
const path = require("node:path");

const allowed = new net.BlockList();
for (const subnet of process.env.DECANT_TEST_SUBNETS.split(",")) {
  const [address, prefix] = subnet.split("/");
  allowed.addSubnet(address, Number(prefix), `ipv${net.isIP(address)}`);
}

// The process of a test file owns the log; its threads and child processes inherit the path.
const isTestFile = process.env.NODE_TEST_CONTEXT !== undefined && process.env.DECANT_TEST_NETWORK_LOG === undefined;
if (isTestFile) process.env.DECANT_TEST_NETWORK_LOG = path.join(__dirname, `${process.pid}.log`);
const log = process.env.DECANT_TEST_NETWORK_LOG;
if (isTestFile) {
  fs.writeFileSync(log, "");
  fs.chmodSync(log, 0o666); // some tests run decant as another user
  process.on("exit", () => {
    const violations = fs.readFileSync(log, "utf8");
    if (violations === "") return;
    fs.writeSync(2, violations);
    process.exitCode = 1;
  });
}

function violation(host) {
  const message = `network guard: ${host} is not a test host (${process.argv.slice(1, 3).join(" ")})`;
  fs.appendFileSync(log ?? 2, `${message}\n`);
  return Object.assign(new Error(message), { code: "ENETUNREACH" });
}

function checkAddress(address) {
  return allowed.check(address, `ipv${net.isIP(address)}`) ? undefined : violation(address);
}

/** Reserved names (RFC 6761) are how tests provoke a failed lookup: they fail here, without a query. */
function checkName(hostname) {
  if (net.isIP(hostname) !== 0 || hostname.toLowerCase() === "localhost") return undefined;
  if (!/\.(?:invalid|test)\.?$/i.test(hostname)) return violation(hostname);
  const details = { code: "ENOTFOUND", syscall: "getaddrinfo", hostname };
  return Object.assign(new Error(`getaddrinfo ENOTFOUND ${hostname}`), details);
}

dns.lookup = new Proxy(dns.lookup, {
  apply(lookup, self, args) {
    const error = checkName(args[0]);
    return error === undefined ? Reflect.apply(lookup, self, args) : process.nextTick(args.at(-1), error);
  },
});

net.Socket.prototype.connect = new Proxy(Reflect.get(net.Socket.prototype, "connect"), {
  apply(connect, socket, args) {
    // net.connect() passes its arguments on as one array.
    const [first, second] = args.flat();
    const host = typeof first === "object" ? first.host : second;
    const error = typeof host === "string" && net.isIP(host) !== 0 ? checkAddress(host) : undefined;
    if (error !== undefined) {
      socket.connecting = true;
      process.nextTick(() => socket.destroy(error));
      return socket;
    }
    socket.on("lookup", (failure, address) => {
      const blocked = failure ? undefined : checkAddress(address);
      if (blocked !== undefined) socket.destroy(blocked);
    });
    return Reflect.apply(connect, socket, args);
  },
});
