import {
  encodedLength,
  EndpointSpecSchema,
  nameOf,
  ServiceSchema,
  ServiceSpecSchema,
  type Service,
  type ServiceSpec,
} from '../../api/index.js';
import { invalid } from '../../base/index.js';
import {
  by,
  deepFreeze,
  TRANSACTION_BYTES_MAX,
  type ReadTransaction,
  type WriteTransaction,
} from '../../store/index.js';
import { pauseIfFailureLeaves, takesTasksFromGroup } from '../../specs/member-departures.js';
import { admitService } from './admission.js';
import { written, type ServiceDraft, type WriteContext } from './deps.js';
import { alreadyExists } from './errors.js';
import { checkIngress, checkNetworks, checkPorts, checkReferences } from './service-references.js';
import { bytesWithTasks, checkStateGrowth, stateBytes } from './state-size.js';
import { checkTaskCapacity } from './task-capacity.js';

/**
 * Maximum size of a service. It must fit into one transaction, and so must each of its tasks, with space left for
 * status, networks and addresses.
 */
const SERVICE_BYTES_MAX = TRANSACTION_BYTES_MAX - 64 * 2 ** 10;

/** Room for the other fields of a service, and for a small change of its spec. */
const OTHER_FIELDS_BYTES = 8 * 2 ** 10;

/** Checks and writes a service. Updates, deployments and rollbacks all go through here. */
export function storeService(tx: WriteTransaction, context: WriteContext, draft: ServiceDraft): Service {
  checkService(tx, context, draft);
  if (context.clock !== undefined && draft.before !== undefined && takesTasksFromGroup(draft.before, draft.after))
    pauseIfFailureLeaves(tx, draft.before, context.clock.nowMs());
  if (draft.before === undefined) tx.create('service', draft.after);
  else tx.update('service', draft.after);
  context.automation?.fulfil(tx, draft.requested, draft);
  return written(tx, 'service', draft.after.id);
}

/** Every rule about a service that depends on the rest of the swarm. */
export function checkService(tx: ReadTransaction, context: WriteContext, draft: ServiceDraft): void {
  const { before, after, spec } = draft;
  checkNetworks(tx, spec, context.successorOf);
  checkPorts(tx, spec, before, context.successorOf);
  checkIngress(tx, after.spec);
  checkReferences(tx, spec);
  if (before === undefined) checkName(tx, nameOf(after));
  admitService(tx, context, draft);
  checkSize(draft);
  checkTaskCapacity(tx, draft, context.heapBytes);
  const bytes = stateBytes(tx);
  if (!draft.isRollback)
    checkStateGrowth(tx, bytes, bytes + bytesWithTasks(after) - (before === undefined ? 0 : bytesWithTasks(before)));
}

function checkSize({ before, after, isRollback }: ServiceDraft): void {
  deepFreeze(after.spec);
  const bytes = encodedLength(ServiceSchema, after);
  const what = after.previousSpec === undefined ? '' : ' with its previous spec';
  if (bytes > SERVICE_BYTES_MAX)
    throw invalid(`the service is too large: ${bytes} bytes${what}, ${SERVICE_BYTES_MAX} are allowed`);
  const needed = bytesOfUpdate(after.spec);
  if (needed <= SERVICE_BYTES_MAX || isRollback || needed <= bytesOfUpdate(before?.spec)) return;
  throw invalid(
    `the service is too large: an update would store ${needed} bytes with its previous spec, ${SERVICE_BYTES_MAX} are allowed: ` +
      'move long values into configs, or publish fewer ports',
  );
}

/** An updated service has two specs, and its endpoint has the ports twice more. */
function bytesOfUpdate(spec: ServiceSpec | undefined): number {
  if (spec === undefined) return 0;
  const ports = spec.endpoint === undefined ? 0 : encodedLength(EndpointSpecSchema, spec.endpoint);
  return 2 * (encodedLength(ServiceSpecSchema, spec) + ports) + OTHER_FIELDS_BYTES;
}

/** Clients match on the first half of the text. */
function checkName(tx: ReadTransaction, name: string): void {
  if (tx.find('service', by.name(name)).length > 0) {
    throw alreadyExists(`name conflicts with an existing object: service ${name} already exists`);
  }
}
