import { createHash } from 'node:crypto';
import { imageFingerprint, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { TAG_DIGITS } from '../../images/model/stack-image.js';

/** Compose writes it into every image that it builds. */
const COMPOSE_VERSION_LABEL = 'com.docker.compose.version';

/** An image with the details of each of its platforms. */
export interface WholeImage {
  readonly image: ImageInspect;
  /** Each platform by itself, if the image has several and the engine can show them. */
  readonly parts: readonly ImageInspect[];
}

/** A tag for what an image holds. It is the same whichever version of Compose has built the image. */
export function contentTag({ image, parts }: WholeImage): string {
  const fingerprints = (parts.length > 0 ? parts : [image]).map((one) => imageFingerprint(withoutComposeVersion(one)));
  return createHash('sha256').update(fingerprints.sort().join()).digest('hex').slice(0, TAG_DIGITS);
}

/** A digest of an image's platform and configuration. It shows what the environment has added to a build's inputs. */
export function settingsDigest(image: ImageInspect): string {
  return imageFingerprint({ ...withoutComposeVersion(image), RootFS: {}, Created: '', Manifests: [] });
}

/** The tags that earlier releases gave this image: from all its platforms or, up to 0.9.0, from one. */
export function earlierTags({ image }: WholeImage): readonly string[] {
  return [image, { ...image, Manifests: [] }].map((one) => imageFingerprint(one).slice(0, TAG_DIGITS));
}

function withoutComposeVersion(image: ImageInspect): ImageInspect {
  const { [COMPOSE_VERSION_LABEL]: _, ...Labels } = (image.Config?.['Labels'] ?? {}) as Record<string, string>;
  return { ...image, Config: { ...image.Config, Labels } };
}
