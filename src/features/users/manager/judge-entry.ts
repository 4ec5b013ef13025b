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
import { factsIn, isOwn, type Asker } from './ownership.js';
import { userNamed } from './records.js';

/** Applies the rule for exec to a command that the swarm runs for a user, in a service of the job's stack. */
export function judgeEntry(tx: ReadTransaction, name: string, service: Service): readonly bigint[] {
  const stored = userNamed(tx, name);
  let tasks = tx.find('task', by.service(service.id)).filter((task) => taskState(task) <= TaskState.RUNNING);
  if (stored === undefined || !hasRole(stored, 'admin')) {
    const user = stored !== undefined && isOwn(stored, service.spec?.annotations) ? stored : formerUser(name, service);
    const asker = { user, facts: factsIn(tx) };
    judgeStored(asker, 'service', service.id);
    tasks = tasks.filter((task) => mayEnter(asker, task));
  }
  return [...new Set([service, ...tasks].map(({ specVersion }) => specVersion?.index ?? 0n))];
}

/** The services of a user who has lost the stack keep running, and so do the backups of those that keep within it. */
function formerUser(name: string, { spec }: Service): User {
  const grant = { stacks: [stackOf(spec) ?? ''], ports: ['1-65535'], hosts: hostsOf(spec).map((host) => host.name) };
  return create(UserSchema, { name, role: 'deploy', grant });
}

function mayEnter(asker: Asker, { id }: Task): boolean {
  try {
    judgeTask(asker, id);
    return true;
  } catch (error) {
    if (isSwarmError(error, Code.PERMISSION_DENIED)) return false;
    throw error;
  }
}
