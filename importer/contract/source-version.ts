/** The version of a source that was read. Each key is present only if it is known. */
export interface SourceVersion {
  /** Of a download, as the server sent them. */
  readonly etag?: string;
  readonly lastModified?: string;
  readonly size?: number;
  /** Of the manifest or index that a container image's name refers to. */
  readonly manifestDigest?: string;
  /** The checksum that the source matched, such as `sha256:9f86…`. */
  readonly checksum?: string;
}
