/**
 * Preloaded into a worker: kills it just before the KILL_AT_STEP-th call that changes a directory or ends a file.
 */
const fs = require("node:fs");

let left = Number(process.env.KILL_AT_STEP);
for (const name of ["mkdirSync", "futimesSync", "writeFileSync", "renameSync", "rmdirSync", "unlinkSync"]) {
  const call = fs[name];
  fs[name] = (...args) => {
    if (--left === 0) process.kill(process.pid, "SIGKILL");
    return call(...args);
  };
}
