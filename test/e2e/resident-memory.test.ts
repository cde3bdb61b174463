import { describeResidentMemory } from "../suites/resident-memory.ts";

// One thread has the same bound as two; test/slow runs the other thread counts.
describeResidentMemory({ virtualSize: 2 ** 30, dataBytes: 200e6 }, [2]);
