import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Connections } from "../../../importer/download/connections.ts";
import { Downloader } from "../../../importer/download/downloader.ts";
import { ResumingReader } from "../../../importer/download/resuming-reader.ts";
import { HttpClient } from "../../../importer/http/http-client.ts";
import { defaultHttpOptions } from "../../../importer/http/http-options.ts";
import { SourceLocation } from "../../../importer/http/request/source-location.ts";
import { withNoiseServer } from "../../support/builders/noise.ts";

const SIZE = 1024 * 1024;

describe("Connections with maxConnections", () => {
  it("counts the first GET, and opens no connection beyond the limit", async () => {
    await withNoiseServer(SIZE, async (url) => {
      const client = new HttpClient({ ...defaultHttpOptions, maxConnections: 4 });
      const first = await ResumingReader.open(client, SourceLocation.parse(url));
      const connections = new Connections(first, first, SIZE);
      let opened = 0;
      const probe = (): Promise<void> =>
        connections.probe({ offset: 1, length: 1 }, () => Promise.resolve(void opened++));
      await Promise.all(Array.from({ length: 8 }, probe));
      connections.close();
      client.close();
      assert.equal(opened, 3);
      assert.equal(new Downloader(connections, SIZE).limit, 3);
    });
  });
});
