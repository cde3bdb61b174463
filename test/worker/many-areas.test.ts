import { describeManyAreas } from "../suites/many-areas.ts";
import { goProgram } from "../support/servers/go-programs.ts";

describeManyAreas(20_000, await goProgram("vsphere-simulator"));
