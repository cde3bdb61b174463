import { describeManyAreas } from "../suites/many-areas.ts";
import { goProgram } from "../support/servers/go-programs.ts";

describeManyAreas(1_000_000, await goProgram("vsphere-simulator"));
