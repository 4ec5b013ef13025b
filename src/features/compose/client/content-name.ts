import { createHash } from 'node:crypto';
import { imageFingerprint, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';

/** Compose writes these labels into the images that it builds, but 2.37 and 2.38 do not. The hashes leave them out. */
const VERSION_LABEL = 'com.docker.compose.version';
const PROJECT_LABEL = 'com.docker.compose.project';
const SERVICE_LABEL = 'com.docker.compose.service';

/** The project and service for which Compose builds an image, as its files name them. */
export interface BuiltFor {
  readonly project: string;
  readonly service: string;
}

/** An image with the details of each of its platforms. */
export interface WholeImage {
  readonly image: ImageInspect;
  /** The details of each platform's image. Empty if the image has only one platform, or the engine cannot show them. */
  readonly parts: readonly ImageInspect[];
}

/**
 * Returns the tag for an image, which is a hash of its content. The tag is the same whichever version of Compose has
 * built the image.
 */
export function contentTag(whole: WholeImage): string {
  return tagWith(whole, withoutComposeLabels);
}

/**
 * A hash of an image's platform and configuration, without its layers. It is added to the hash of a build's inputs, to
 * cover what comes from the builder's environment and not from the project, such as the default platform.
 * @returns the current hash, and then those that release 0.14.0 may have recorded.
 */
export function settingsDigests(image: ImageInspect, builtFor: BuiltFor): readonly string[] {
  return [withoutComposeLabels, ...earlierLabels(builtFor)].map((relabel) =>
    imageFingerprint({ ...relabel(image), RootFS: {}, Created: '', Manifests: [] }),
  );
}

/**
 * The tags that earlier releases may have given this image. Those up to 0.10.0 hashed all of Compose's labels, and those
 * up to 0.9.0 left out the list of the image's platforms (`Manifests`).
 */
export function earlierTags(whole: WholeImage, builtFor: BuiltFor): readonly string[] {
  const { image } = whole;
  return [
    ...earlierLabels(builtFor).map((relabel) => tagWith(whole, relabel)),
    ...[image, { ...image, Manifests: [] }].map((one) => imageFingerprint(one).slice(0, TAG_DIGITS)),
  ];
}

type Relabel = (image: ImageInspect) => ImageInspect;

function tagWith({ image, parts }: WholeImage, relabel: Relabel): string {
  const fingerprints = (parts.length > 0 ? parts : [image]).map((one) => imageFingerprint(relabel(one)));
  return createHash('sha256').update(fingerprints.sort().join()).digest('hex').slice(0, TAG_DIGITS);
}

/** Releases up to 0.14.0 left out only the version. The image that they saw may have had the other labels. */
function earlierLabels({ project, service }: BuiltFor): readonly Relabel[] {
  return [
    (image) => withLabels(image, { [VERSION_LABEL]: undefined }),
    (image) => withLabels(image, { [VERSION_LABEL]: undefined, [PROJECT_LABEL]: project, [SERVICE_LABEL]: service }),
  ];
}

function withoutComposeLabels(image: ImageInspect): ImageInspect {
  return withLabels(image, { [VERSION_LABEL]: undefined, [PROJECT_LABEL]: undefined, [SERVICE_LABEL]: undefined });
}

/** @param changes a label whose value is undefined is left out of a fingerprint. */
function withLabels(image: ImageInspect, changes: Readonly<Record<string, string | undefined>>): ImageInspect {
  return { ...image, Config: { ...image.Config, Labels: { ...(image.Config?.['Labels'] as object), ...changes } } };
}
