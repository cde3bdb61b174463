/**
 * Opens a local or remote file from the plain data that describes it, in any thread.
 */
import { RemoteFile } from "../http/remote-file.ts";
import { JoinedFiles } from "../io/joined-files.ts";
import { FileSegments, openLocalAccess } from "../io/random-access.ts";
import type { RandomAccess, ReadSpec } from "../io/random-access.ts";
import { serviceAuthorizer } from "./service-credentials.ts";
import type { RemoteRanges } from "./source.ts";

export function openRandomAccess(spec: ReadSpec, { isProbe = false } = {}): RandomAccess {
  if (spec.parts !== undefined) return new JoinedFiles(spec, spec.parts);
  if (spec.remote === undefined) return openLocalAccess(spec);
  const remote = spec.remote as RemoteRanges;
  const authorizer = remote.credentials && serviceAuthorizer(remote.credentials, remote.http);
  if (spec.segments === undefined) return new RemoteFile(spec, remote, authorizer, isProbe);
  const whole = new RemoteFile({ remote, name: spec.name, size: remote.spec.representation.size }, remote, authorizer);
  return new FileSegments(spec, whole, spec.segments);
}
