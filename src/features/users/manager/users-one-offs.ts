import { isMessage, type Message } from '@bufbuild/protobuf';

import {
  CreateServiceRequestSchema,
  nameOf,
  UpdateServiceRequestSchema,
  withLabels,
  type Service,
  type User,
} from '../../../api/index.js';
import { cutAt, type Component, type Isolation } from '../../../base/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { by, runReconciler, type ReadTransaction, type Reconciler, type ReconcilerDeps } from '../../../store/index.js';
import { ONE_OFF_BY_LABEL } from '../../jobs/model/labels.js';
import { hasRole } from '../model/index.js';
import { USER_KIND } from '../model/user-records.js';
import { factsIn, isOwn, ownerOf } from './ownership.js';
import { actingUser } from './preview-grants.js';

/** Enough of a fingerprint to tell the certificates of one user apart: eight bytes, with their colons. */
const FINGERPRINT_CHARS = 23;

/**
 * Puts the user into a request that writes the job of a one-off command, whatever the client has written there. Other
 * requests stay as they are.
 */
export function markedAs<T extends Message>(user: User, request: T): T {
  const isWrite = isMessage(request, CreateServiceRequestSchema) || isMessage(request, UpdateServiceRequestSchema);
  const spec = isWrite ? request.spec : undefined;
  if (spec === undefined || oneOffOf(spec.annotations) === undefined) return request;
  return { ...request, spec: withLabels(spec, { [ONE_OFF_BY_LABEL]: markOf(user) }) };
}

/** Removes the one-off commands of users who could not start them now. */
export class UsersOneOffs implements Component {
  constructor(private readonly deps: ReconcilerDeps) {}

  run(signal: AbortSignal): Promise<void> {
    const begin = (tx: ReadTransaction): Reconciler => {
      const ids = new Set(tx.find('service', by.all()).flatMap((job) => (markIn(job) === undefined ? [] : job.id)));
      return {
        tables: ['service', 'resource'],
        filter: ({ table, object }) =>
          table === 'service' ? markIn(object) !== undefined : table === 'resource' && object.kind === USER_KIND.name,
        observe: ({ table, object }) => table === 'service' && ids.add(object.id),
        act: (_pace, isolation) => this.#reconcile(ids, isolation),
      };
    };
    return runReconciler(begin, this.deps, signal);
  }

  async #reconcile(ids: Set<string>, isolation: Isolation): Promise<undefined> {
    const { store, log } = this.deps;
    for (const id of ids) {
      const removed = await isolation.run(id, () =>
        store.update((tx) => {
          const job = tx.get('service', id);
          if (job === undefined) return void ids.delete(id);
          if (mayContinue(tx, job)) return undefined;
          tx.remove('service', id);
          return { 'service.name': nameOf(job), user: markIn(job) };
        }),
      );
      if (removed !== undefined) log.info(removed, 'stopped the one-off command of a user who has lost permission');
    }
    return undefined;
  }
}

/** Whether a one-off command may keep running. An expired certificate does not stop it: it may be a migration. */
function mayContinue(tx: ReadTransaction, job: Service): boolean {
  const mark = markIn(job);
  if (mark === undefined) return true;
  const user = actingUser(tx, cutAt(mark, ' ')[0]);
  if (user === undefined || markOf(user) !== mark) return false;
  return hasRole(user, 'admin') || isOwn(user, ownerOf(factsIn(tx), job.spec?.annotations));
}

function markOf({ name, fingerprint }: User): string {
  return `${name} ${fingerprint.slice(0, FINGERPRINT_CHARS)}`;
}

function markIn({ spec }: Service): string | undefined {
  return oneOffOf(spec?.annotations) === undefined ? undefined : spec?.annotations?.labels[ONE_OFF_BY_LABEL];
}
