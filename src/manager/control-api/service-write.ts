import { encodedLength, nameOf, ServiceSchema, type Service, type ServiceSpec } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { checkOneNodePerVolume } from '../../features/data/model/local-data.js';
import { checkVolumeOwners } from '../../features/data/model/volume-owner.js';
import { holdsPrivatePort } from '../../features/ports/model/index.js';
import { checkHosts } from '../../features/proxy/model/checks.js';
import { checkOrder } from '../../features/start-order/model/service-order.js';
import { sameEndpointSpec } from '../../specs/task-dirty.js';
import {
  by,
  deepFreeze,
  TRANSACTION_BYTES_MAX,
  type ReadTransaction,
  type WriteTransaction,
} from '../../store/index.js';
import { written, type ChangeContext, type ServiceReview } from './deps.js';
import { alreadyExists } from './errors.js';
import { checkIngress, checkNetworks, checkPorts, checkReferences } from './service-references.js';

/**
 * Maximum size of a service. It must fit into one transaction, and so must each of its tasks, with room left for
 * status, networks and addresses.
 */
const SERVICE_BYTES_MAX = TRANSACTION_BYTES_MAX - 64 * 2 ** 10;

/** A change of a service that has not been checked against the rest of the swarm yet. */
export interface ServiceDraft extends ServiceReview {
  /** The spec whose references are checked. For the rollback of one service, SwarmKit checks the one in the request. */
  readonly spec: ServiceSpec;
  /** The spec as the user sent it. Its labels may ask for more, such as a run of a cron job. */
  readonly requested?: ServiceSpec;
  readonly isRollback: boolean;
}

interface WriteContext extends Pick<ChangeContext, 'automation' | 'successorOf'> {
  /** The services of the stack before this transaction, if it changes several. */
  readonly stackBefore?: readonly Service[];
}

/** Checks and writes a service. Updates, deployments and rollbacks all go through here. */
export function storeService(tx: WriteTransaction, context: WriteContext, draft: ServiceDraft): Service {
  checkService(tx, context, draft);
  if (draft.before === undefined) tx.create('service', draft.after);
  else tx.update('service', draft.after);
  context.automation?.fulfil(tx, draft.requested, draft);
  return written(tx, 'service', draft.after.id);
}

/** Every rule about a service that depends on the rest of the swarm. */
export function checkService(
  tx: ReadTransaction,
  { successorOf, stackBefore }: WriteContext,
  { before, after, spec, isRollback }: ServiceDraft,
): void {
  checkNetworks(tx, spec, successorOf);
  if (!sameEndpointSpec(spec.endpoint, before?.spec?.endpoint) || holdsPrivatePort(spec.task)) {
    checkPorts(tx, spec, after.id, successorOf);
  }
  checkIngress(tx, after.spec);
  checkReferences(tx, spec);
  if (before === undefined) checkName(tx, nameOf(after));
  checkHosts(tx, after, before?.spec, successorOf);
  checkVolumeOwners(tx, after, stackBefore);
  // The user cannot correct the labels of an earlier spec.
  if (!isRollback) {
    checkOneNodePerVolume(tx, spec, before);
    checkOrder(tx, after, before);
  }
  checkSize(after);
}

function checkSize(service: Service): void {
  deepFreeze(service.spec);
  const bytes = encodedLength(ServiceSchema, service);
  if (bytes <= SERVICE_BYTES_MAX) return;
  const what = service.previousSpec === undefined ? '' : ' with its previous spec';
  throw invalid(`the service is too large: ${bytes} bytes${what}, ${SERVICE_BYTES_MAX} are allowed`);
}

/** Clients match on the first half of the text. */
function checkName(tx: ReadTransaction, name: string): void {
  if (tx.find('service', by.name(name)).length > 0) {
    throw alreadyExists(`name conflicts with an existing object: service ${name} already exists`);
  }
}
