/**
 * Encodes an import request as annotations, from which the worker pod is built. They go on the PVC to fill: the prime,
 * or the target if it is filled in place.
 */
import type { ContentType, ImportSource } from "../../api/cdi.ts";
import type { StringMap } from "../../api/kube.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { stageAnnotations, type Stages } from "./checkpoints.ts";

export interface ImportRequest extends Stages {
  /** If this is undefined or names no known kind of source, nothing can be imported. */
  readonly source: ImportSource | undefined;
  /** Undefined means `kubevirt`: a disk image. */
  readonly contentType: ContentType | undefined;
  readonly preallocation: boolean;
}

/** Annotations whose values may be empty or undefined. Such entries are dropped before the annotations are written. */
type OptionalAnnotations = Readonly<Record<string, string | undefined>>;

/** @returns undefined if the request names no source that can be imported */
export function importAnnotations(request: ImportRequest): StringMap | undefined {
  const ofSource = request.source === undefined ? undefined : sourceAnnotations(request.source);
  if (ofSource === undefined) return undefined;
  return withoutEmpty({
    ...ofSource,
    ...stageAnnotations(request, 0),
    [ANNOTATIONS.contentType]: request.contentType === "archive" ? "archive" : "kubevirt",
    [ANNOTATIONS.preallocationRequested]: String(request.preallocation),
  });
}

function sourceAnnotations(source: ImportSource): OptionalAnnotations | undefined {
  const { http, s3, gcs, registry, blank, imageio, vddk } = source;
  if (http !== undefined) {
    return {
      ...endpointAnnotations("http", http),
      [ANNOTATIONS.importChecksum]: http.checksum,
      [ANNOTATIONS.importInsecureSkipVerify]: onlyTrue(http.insecureSkipVerify),
      ...numbered(ANNOTATIONS.importExtraHeaders, http.extraHeaders),
      ...numbered(ANNOTATIONS.importSecretExtraHeaders, http.secretExtraHeaders),
    };
  }
  if (s3 !== undefined) return endpointAnnotations("s3", s3);
  if (gcs !== undefined) return endpointAnnotations("gcs", gcs);
  if (registry !== undefined) {
    const { url, imageStream, pullMethod, platform, layer } = registry;
    const selector = layer && JSON.stringify(layer.matchAnnotations ?? {});
    const byUrl = url !== undefined && url !== "";
    return {
      ...endpointAnnotations("registry", { ...registry, url: byUrl ? url : imageStream }),
      [ANNOTATIONS.importRegistryImageStream]: onlyTrue(!byUrl),
      [ANNOTATIONS.importRegistryMethod]: pullMethod,
      [ANNOTATIONS.importRegistryArchitecture]: platform?.architecture,
      [ANNOTATIONS.importRegistryLayer]: selector,
      [ANNOTATIONS.importRegistryLayerOfCdi]: selector,
    };
  }
  if (blank !== undefined) return { [ANNOTATIONS.importSource]: "none" };
  if (imageio !== undefined) {
    return {
      ...endpointAnnotations("imageio", imageio),
      [ANNOTATIONS.importDiskId]: imageio.diskId,
      [ANNOTATIONS.importInsecureSkipVerify]: onlyTrue(imageio.insecureSkipVerify),
    };
  }
  if (vddk === undefined) return undefined;
  return {
    ...endpointAnnotations("vddk", vddk),
    [ANNOTATIONS.importUuid]: vddk.uuid,
    [ANNOTATIONS.importBackingFile]: vddk.backingFile,
    [ANNOTATIONS.importThumbprint]: vddk.thumbprint,
    [ANNOTATIONS.podVddkInitImage]: vddk.initImageURL,
    [ANNOTATIONS.podVddkExtraArgs]: vddk.extraArgs,
  };
}

/** The fields that most sources share. */
interface Endpoint {
  readonly url?: string | undefined;
  readonly secretRef?: string;
  readonly certConfigMap?: string;
}

function endpointAnnotations(kind: string, { url, secretRef, certConfigMap }: Endpoint): OptionalAnnotations {
  return {
    [ANNOTATIONS.importSource]: kind,
    [ANNOTATIONS.importEndpoint]: url,
    [ANNOTATIONS.importSecret]: secretRef,
    [ANNOTATIONS.importCertConfigMap]: certConfigMap,
  };
}

function numbered(prefix: string, values: readonly string[] = []): OptionalAnnotations {
  return Object.fromEntries(values.map((value, index) => [`${prefix}${index}`, value]));
}

function onlyTrue(value: boolean | undefined): string | undefined {
  return value === true ? "true" : undefined;
}

function withoutEmpty(annotations: OptionalAnnotations): StringMap {
  const kept = Object.entries(annotations).filter(([, value]) => value !== undefined && value !== "");
  return Object.fromEntries(kept) as StringMap;
}
