/**
 * The manual's other ways to install the package. Each unpacks all dependencies again, which takes a minute or more.
 */
import { describe, it } from "node:test";
import { packedCheckout } from "../package/packed-checkout.ts";
import { requireTools } from "../support/tools.ts";

describe("the package", { skip: requireTools("qemu-img", "git") }, () => {
  const { at, install, converts, tarball } = packedCheckout();

  it("converts when installed globally under a prefix, with --ignore-scripts", async () => {
    await install("global", "--global", "--ignore-scripts", "--prefix", at("global/with space"), tarball());
    await converts("global", "with space/bin/decant");
  });

  it("converts when installed from a git URL", async () => {
    await install("git", `git+file://${at("clone")}`);
    await converts("git");
  });
});
