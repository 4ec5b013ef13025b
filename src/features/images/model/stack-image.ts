import { isSwarmImage, parseImageReference, unlessWrong } from '../../../api/index.js';

// A deployment tags the images that it copies to the nodes with a hash of their content. A user with the role deploy
// adds the stack, as in `swarmkit.invalid/shop-web:4bbed0b8cc58-shop`, and can give no name without it. The images of a
// preview have it too, so that nodes know which to remove with it.

/** As many as docker shows of an id. */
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
