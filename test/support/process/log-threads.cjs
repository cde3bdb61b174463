/** Preloaded by thread-log.ts: appends a byte to a file for each worker thread that starts. */
process.on("worker", (worker) =>
  worker.once("online", () => require("node:fs").appendFileSync(process.env.DECANT_TEST_THREAD_LOG, ".")),
);
