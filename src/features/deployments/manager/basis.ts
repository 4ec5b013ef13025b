import { hash } from 'node:crypto';

import { stackOf, type StoreSnapshot } from '../../../api/index.js';
import { oneOffOf, runOf } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { versionOf } from '../../secret-versions/manager/index.js';
import { digestOf } from './history/stack-deployments.js';

type Kind = 'services' | 'networks' | 'secrets' | 'configs';

/** The objects from which a basis is computed. Objects of other stacks may be included, and are ignored. */
type Contents = { readonly [K in Kind]?: Readonly<StoreSnapshot[K]> };

/**
 * Computes a stack's basis: a hash of its services' specs, and of the ids of its networks, secrets and configs. A plan
 * is valid as long as the basis stays the same. What the swarm does by itself does not change it: runs of cron jobs,
 * the status of updates, pinning a service to the node of its data, and removing old versions of secrets.
 */
export function basisOf(stack: string, { services = [], networks = [], secrets = [], configs = [] }: Contents): string {
  const serviceDigests = services
    .filter(({ spec }) => stackOf(spec) === stack && oneOffOf(spec?.annotations) === undefined)
    .filter((service) => runOf(service) === undefined)
    .map((service) => `${service.id} ${digestOf(service)}`);
  const payloads = [...secrets, ...configs].filter((payload) => versionOf(payload) === undefined);
  const otherIds = [...networks, ...payloads].filter(({ spec }) => stackOf(spec) === stack).map(({ id }) => id);
  return hash('sha256', [...serviceDigests, ...otherIds].sort().join(), 'base64url');
}

/** The basis of a stack as it is in the store now. */
export function basisIn(tx: ReadTransaction, stack: string): string {
  return basisOf(stack, {
    services: tx.find('service', by.stack(stack)),
    networks: tx.find('network', by.stack(stack)),
    secrets: tx.find('secret', by.stack(stack)),
    configs: tx.find('config', by.stack(stack)),
  });
}
