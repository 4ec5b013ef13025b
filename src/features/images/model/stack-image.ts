import { isSwarmImage, parseImageReference, unlessWrong } from '../../../api/index.js';

// A deployment tags the images that it copies to the nodes with a hash of their content. For a user with the role
// deploy the tag must end with the stack, as in `swarmkit.invalid/shop-web:4bbed0b8cc58-shop`. So does that of a
// preview's images, so that nodes know which to remove with it.

/** The digits of the hash in a tag: as many as `docker` shows of an id. */
export const TAG_DIGITS = 12;

const CONTENT_TAG = new RegExp(`^[0-9a-f]{${TAG_DIGITS}}(?:-(.+))?$`);

/** @param image a name whose tag is the hash. */
export function inStack(image: string, stack: string): string {
  return `${image}-${stack}`;
}

/** The stack whose users may send an image of this name. Undefined if only admins may. */
export function stackOfImage(image: string): string | undefined {
  return contentTagIn(image)?.[1];
}

/** Whether a deployment has given the name. */
export function isDeploymentImage(image: string): boolean {
  return contentTagIn(image) !== null;
}

function contentTagIn(image: string): RegExpExecArray | null {
  const reference = isSwarmImage(image) ? unlessWrong(() => parseImageReference(image)) : undefined;
  return reference?.digest === undefined ? CONTENT_TAG.exec(reference?.tag ?? '') : null;
}
