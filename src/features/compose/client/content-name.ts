import { createHash } from 'node:crypto';
import { imageFingerprint, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';

/** The label in which Compose writes its own version into every image that it builds. The hashes leave it out. */
const COMPOSE_VERSION_LABEL = 'com.docker.compose.version';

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
export function contentTag({ image, parts }: WholeImage): string {
  const fingerprints = (parts.length > 0 ? parts : [image]).map((one) => imageFingerprint(withoutComposeVersion(one)));
  return createHash('sha256').update(fingerprints.sort().join()).digest('hex').slice(0, TAG_DIGITS);
}

/**
 * A hash of an image's platform and configuration, without its layers. It is added to the hash of a build's inputs, to
 * cover what comes from the builder's environment and not from the project, such as the default platform.
 */
export function settingsDigest(image: ImageInspect): string {
  return imageFingerprint({ ...withoutComposeVersion(image), RootFS: {}, Created: '', Manifests: [] });
}

/**
 * The two tags that earlier releases may have given this image. Unlike `contentTag`, their hash includes the label with
 * Compose's version. The first tag also covers the list of the image's platforms (`Manifests`). The second is that of
 * releases up to 0.9.0, which left that list out.
 */
export function earlierTags({ image }: WholeImage): readonly string[] {
  return [image, { ...image, Manifests: [] }].map((one) => imageFingerprint(one).slice(0, TAG_DIGITS));
}

function withoutComposeVersion(image: ImageInspect): ImageInspect {
  const { [COMPOSE_VERSION_LABEL]: _, ...Labels } = (image.Config?.['Labels'] ?? {}) as Record<string, string>;
  return { ...image, Config: { ...image.Config, Labels } };
}
