import { noteNotice, warningNotice, type Notice, type Platform } from '../../../api/index.js';
import { digestOf } from '../model/image-names.js';
import type { RegistryAnswer } from './registry.js';

/** An image as a spec names it. */
export interface ExactImage {
  /** Has a digest, unless no registry gave one. */
  readonly image: string;
  readonly platforms: readonly Platform[];
}

/** How the stack uses one image name. */
export interface ImageUse {
  /** As `plainName` writes it. */
  readonly name: string;
  /** The images of the services that were deployed with this name and still use it, the most recently changed first. */
  readonly held: readonly ExactImage[];
  /** Whether the file gives the name to a service that does not have it now. */
  readonly hasNewUser: boolean;
}

export interface ImageFacts {
  /** `follow`: a service asks for the newest image. `built`: the tag is a hash of what this deployment has built. */
  readonly policy: 'keep' | 'follow' | 'built';
  readonly answer: RegistryAnswer;
  /** What the manager's engine has under a name for which no registry gave a digest. */
  readonly local?: { readonly nodeId: string; readonly fingerprint: string } | undefined;
}

/**
 * Chooses the one image that all services with this name run. Normally that is the image that the stack has. The
 * registry's current image is taken if the name is new or followed, if its services differ, or if a service joins
 * others that have no digest.
 */
export function chooseImage(use: ImageUse, { policy, answer }: ImageFacts): ExactImage {
  const { name, held } = use;
  if (answer.kind === 'found' && (policy === 'follow' || !isSettled(use))) {
    return { image: name.includes('@') ? name : `${name}@${answer.digest}`, platforms: answer.platforms };
  }
  return held.find(({ image }) => digestOf(image) !== undefined) ?? held[0] ?? { image: name, platforms: [] };
}

/** Whether the deployed services agree on the image for this name, so that the registry is not needed. */
export function isSettled({ held, hasNewUser }: ImageUse): boolean {
  const digests = new Set(held.map(({ image }) => digestOf(image)));
  return digests.size === 1 && !(hasNewUser && digests.has(undefined));
}

/** What the user has to know about the choice. */
export function imageRemarks(use: ImageUse, facts: ImageFacts, command: string): readonly Notice[] {
  const { name, held, hasNewUser } = use;
  const { policy, answer, local } = facts;
  const digest = digestOf(chooseImage(use, facts).image);
  if (answer.kind === 'found') {
    if (policy !== 'keep' || name.includes('@')) return [];
    const remedy = 'to deploy what the registry has now, set pull_policy: always on a service with this image';
    if (digest === undefined)
      return [noteNotice(`${name} was deployed without a digest, so its tasks may differ: ${remedy}`)];
    if (digest !== answer.digest)
      return [noteNotice(`the tag ${name} has moved, and the stack keeps its image: ${remedy}`)];
    const movesSome = held.some(({ image }) => digestOf(image) !== digest);
    return movesSome ? [noteNotice(`the services with ${name} could run different images, so all get the newest`)] : [];
  }
  // A name that is absent from its registry on purpose is reported once.
  const isKnown = !hasNewUser && (digest !== undefined || local !== undefined);
  const effect = 'only nodes that have the image already can run it';
  switch (answer.kind) {
    case 'missing':
      return isKnown
        ? []
        : [warningNotice(`${name} does not exist in its registry, so ${effect}: correct the name, or push it`)];
    case 'denied': {
      const remedy = `correct the name, or run ${command} registry login`;
      return isKnown
        ? []
        : [warningNotice(`the registry lacks ${name} or requires a login for it, so ${effect}: ${remedy}`)];
    }
    case 'failed':
      return hasNewUser && digest === undefined
        ? [
            warningNotice(
              `no registry gave the digest of ${name}, so nodes may run different versions: ${answer.reason}`,
            ),
          ]
        : [];
    case 'unasked':
      return [];
  }
}
