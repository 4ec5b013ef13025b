import {
  isIngressNetwork,
  isOverlayNetwork,
  nameOf,
  serviceNetworks,
  stackOf,
  type Network,
} from '../../../api/index.js';
import { ID_LENGTH } from '../../../base/index.js';
import { PROXY_NAME } from '../../proxy/model/index.js';
import { granted } from '../model/index.js';
import { isOwn, otherStacks, ownerOf, type Requester } from './ownership.js';

// A network may have a name without the prefix of its stack, as `name:` in a Compose file gives it.

/** The networks of engines and of the swarm, the proxy's, and the engines' copies of overlay networks. */
const RESERVED = new RegExp(
  `^(host|bridge|none|default|ingress|docker_gwbridge|swarmkit[-_].*|${PROXY_NAME}(-\\d+)?|(overlay|swarm)[-_][a-z\\d]{${ID_LENGTH}})$`,
);

/**
 * Names of this length or more must not be the prefix of a network's id, because commands prefer a name to such a
 * prefix. Shorter names would match by chance.
 */
const SHORT_ID_LENGTH_MIN = 6;

/** A network without the prefix is the user's only while no service of somebody else is in it. */
export function isOwnNetwork({ user, facts }: Requester, network: Network | undefined): boolean {
  if (network === undefined) return false;
  if (isOwn(user, network.spec?.annotations)) return true;
  if (!granted(user, 'stacks').includes(stackOf(network.spec) ?? '')) return false;
  if (!isOverlayNetwork(network) || isIngressNetwork(network)) return false;
  return facts
    .all('service')
    .filter(({ spec }) => serviceNetworks(spec).some(({ target }) => target === network.id))
    .every(({ spec }) => isOwn(user, ownerOf(facts, spec?.annotations)));
}

/** Why a network of the user's stack may not have this name, which lacks the stack's prefix. */
export function networkNameProblem(requester: Requester, stack: string, name: string): string | undefined {
  const existing = requester.facts.named('network', name);
  if (existing === undefined) {
    const conflict = nameConflict(requester, stack, name.toLowerCase());
    return conflict && `${conflict}; choose another, such as one that begins with ${stack}_`;
  }
  if (isOwnNetwork(requester, existing)) return undefined;
  return `${nameOf(existing)} exists, and is not only for the user's stacks; choose another name, or declare it as external and let an admin grant it`;
}

function nameConflict(requester: Requester, stack: string, name: string): string | undefined {
  const { facts } = requester;
  if (RESERVED.test(name)) return 'that name is reserved';
  if (name.length >= SHORT_ID_LENGTH_MIN && facts.all('network').some(({ id }) => id.startsWith(name)))
    return 'the id of another network begins with that name';
  const others = facts.users().filter((user) => !granted(user, 'stacks').includes(stack));
  if (others.some((user) => granted(user, 'networks').some((one) => one.toLowerCase() === name)))
    return 'that name is granted to another user';
  const stacks = [...otherStacks(requester), ...facts.users().flatMap((user) => granted(user, 'stacks'))];
  const hasPrefix = stacks.some((other) => other !== stack && name.startsWith(`${other.toLowerCase()}_`));
  return hasPrefix || name.endsWith('_default') ? 'that name belongs to another stack' : undefined;
}
