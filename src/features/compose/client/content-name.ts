import { createHash } from 'node:crypto';
import { imageFingerprint, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';

/** Compose writes these labels into the images that it builds, but 2.37 and 2.38 do not. The hashes leave them out. */
const VERSION_LABEL = 'com.docker.compose.version';
const PROJECT_LABEL = 'com.docker.compose.project';
const SERVICE_LABEL = 'com.docker.compose.service';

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
  const fingerprints = (parts.length > 0 ? parts : [image]).map((one) => imageFingerprint(withoutComposeLabels(one)));
  return createHash('sha256').update(fingerprints.sort().join()).digest('hex').slice(0, TAG_DIGITS);
}

/**
 * A hash of an image's platform and configuration, without its layers. It is added to the hash of a build's inputs, to
 * cover what comes from the builder's environment and not from the project, such as the default platform.
 */
export function settingsDigest(image: ImageInspect): string {
  return imageFingerprint({ ...withoutComposeLabels(image), RootFS: {}, Created: '', Manifests: [] });
}

/** A label whose value is undefined is left out of a fingerprint. */
function withoutComposeLabels(image: ImageInspect): ImageInspect {
  const leftOut = { [VERSION_LABEL]: undefined, [PROJECT_LABEL]: undefined, [SERVICE_LABEL]: undefined };
  return { ...image, Config: { ...image.Config, Labels: { ...(image.Config?.['Labels'] as object), ...leftOut } } };
}
