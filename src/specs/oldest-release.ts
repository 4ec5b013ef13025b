// The one refusal of our own programs that are too old. Stock Docker has no release of ours, so it is never refused.
// A client tells no release, and the requests of a supported one do not differ from those of its predecessor.
import { ABILITY_LABEL_PREFIX, type Node } from '../api/index.js';
import { refusal, type SwarmError } from '../base/index.js';
import { protocolLevelOf } from './abilities.js';

/** The oldest release whose programs work with this one, and its protocol level. */
export const OLDEST_RELEASE = '0.15.0';
export const OLDEST_LEVEL = 15;

/** Releases that are too old announce this label too, some of them without a level. */
const LEVELLESS_LABEL = `${ABILITY_LABEL_PREFIX}labels`;

/** Whether the description comes from a swarmd that is too old. The store keeps it until the node registers again. */
export function isTooOld(node: Pick<Node, 'description'>): boolean {
  return node.description?.engine?.labels[LEVELLESS_LABEL] === 'true' && protocolLevelOf(node) < OLDEST_LEVEL;
}

/** Whether one version, such as `0.15.0+d496b76`, is of an earlier release than another. False if either names none. */
export function isEarlierRelease(version: string | undefined, than: string | undefined): boolean {
  const [one, other] = [version, than].map((text) => /^\d+\.\d+\.\d+/.exec(text ?? '')?.[0].split('.'));
  if (one === undefined || other === undefined) return false;
  // A numeric `localeCompare` would load Unicode's tables, which takes a tenth of a short command's time.
  const differences = one.map((part, at) => Number(part) - Number(other[at]));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

/** @param who the side that is too old, such as `node w1`. */
export function tooOldRefusal(who: string): SwarmError {
  return refusal(
    `${who} runs a swarmd older than ${OLDEST_RELEASE}, which does not work with this release: ` +
      'stop swarmd on all nodes, install this release on them, and start the managers first',
  );
}
