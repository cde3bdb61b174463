import { describeSlowTarget } from "../suites/slow-target.ts";

// A smaller version of test/slow/slow-target.test.ts.
describeSlowTarget({ memory: 400e6, rate: 80e6, data: 768 * 2 ** 20, maxMs: 120_000 });
