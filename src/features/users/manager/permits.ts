import { create, UpdateServiceRequestSchema, type Service, type ServiceSpec } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import type { Objects, ReadTransaction } from '../../../store/index.js';
import { writtenBy } from '../../backups/model/job-author.js';
import { hasRole } from '../model/index.js';
import { judgeNew, judgePayloadUpdate, judgeRollbackTo, judgeServiceUpdate, judgeStored } from './judge.js';
import { factsIn, type NamedTable } from './ownership.js';
import { actingUser, judgePreview, mayDeploy } from './preview-grants.js';
import { needsRole, notGranted, refusal } from './refusal.js';

/**
 * The checks for a user's deployment, to run within its transaction. Undefined for admins and for clients of the
 * sockets.
 */
export function permitsOf(tx: ReadTransaction, name: string, stack: string) {
  if (name === '') return undefined;
  const user = actingUser(tx, name);
  if (user === undefined) throw new SwarmError(Code.PERMISSION_DENIED, `user ${name} has been removed`);
  if (hasRole(user, 'admin')) return undefined;
  if (!hasRole(user, 'deploy')) throw needsRole(user, 'a deployment', 'deploy');
  if (!mayDeploy(tx, user, stack)) throw refusal(user, notGranted(user, 'stacks', stack));
  const requester = { user, facts: factsIn(tx) };
  return {
    change<T extends NamedTable>(table: T, old: Objects[T] | undefined, spec: Objects[T]['spec']): void {
      if (old === undefined || table === 'network') return judgeNew(requester, table, spec);
      if (table === 'secret' || table === 'config') return judgePayloadUpdate(requester, table, old.id, spec);
      const request = create(UpdateServiceRequestSchema, { serviceId: old.id });
      judgeServiceUpdate(requester, { ...request, spec: spec as Service['spec'] });
    },
    deployment: (isPreview: boolean): void => judgePreview(tx, user, stack, isPreview),
    signed: (spec: ServiceSpec, old: Service | undefined): ServiceSpec => writtenBy(name, spec, old?.spec),
    removal: (serviceId: string): void => void judgeStored(requester, 'service', serviceId),
    rollback: (revision: number): void => judgeRollbackTo(requester, stack, String(revision)),
  };
}
