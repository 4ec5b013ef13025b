import {
  create,
  stackOf,
  taskState,
  TaskState,
  UserSchema,
  type Service,
  type Task,
  type User,
} from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { hostsOf } from '../../proxy/model/index.js';
import { hasRole } from '../model/index.js';
import { judgeStored, judgeTask } from './judge.js';
import { factsIn, isOwn, type Requester } from './ownership.js';
import { userNamed } from './records.js';

/**
 * Applies the rule for exec to a command that the swarm runs for a user, in a service of the job's stack. Returns the
 * versions of the service's spec whose tasks the command may run in.
 */
export function judgeEntry(tx: ReadTransaction, name: string, service: Service): readonly bigint[] {
  const stored = userNamed(tx, name);
  let tasks = tx.find('task', by.service(service.id)).filter((task) => taskState(task) <= TaskState.RUNNING);
  if (stored === undefined || !hasRole(stored, 'admin')) {
    const user = stored !== undefined && isOwn(stored, service.spec?.annotations) ? stored : formerUser(name, service);
    const requester = { user, facts: factsIn(tx) };
    judgeStored(requester, 'service', service.id);
    tasks = tasks.filter((task) => mayEnter(requester, task));
  }
  return [...new Set([service, ...tasks].map(({ specVersion }) => specVersion?.index ?? 0n))];
}

/**
 * A stand-in for a user who has lost access to the stack. Its services keep running, so their backups continue, as long
 * as the services need nothing from outside the stack.
 */
function formerUser(name: string, { spec }: Service): User {
  const grant = { stacks: [stackOf(spec) ?? ''], ports: ['1-65535'], hosts: hostsOf(spec).map((host) => host.name) };
  return create(UserSchema, { name, role: 'deploy', grant });
}

function mayEnter(requester: Requester, { id }: Task): boolean {
  try {
    judgeTask(requester, id);
    return true;
  } catch (error) {
    if (isSwarmError(error, Code.PERMISSION_DENIED)) return false;
    throw error;
  }
}
