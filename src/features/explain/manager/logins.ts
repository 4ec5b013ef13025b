import { TaskState, imageOfSpec, taskState, type Task } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { loginForImage, prefixesOf } from '../../logins/model/index.js';
import type { Reason, TaskFacts } from './facts.js';

export function awaitedLogin({ task, tx }: TaskFacts): readonly Reason[] {
  const login = taskState(task) === TaskState.ASSIGNED ? loginForImage(tx, imageOfSpec(task.spec)) : undefined;
  if (login === undefined || login.helper === '') return [];
  const text = `its node gets it once docker-credential-${login.helper} has answered for ${login.prefix}`;
  return [{ kind: 'registry-login', text }];
}

/** For a task whose image could not be pulled. */
export function loginAdvice(tx: ReadTransaction, task: Task): readonly Reason[] {
  const image = imageOfSpec(task.spec);
  const login = loginForImage(tx, image);
  const prefix = login?.prefix ?? prefixesOf(image).at(-1);
  if (prefix === undefined) return [];
  const command = commandLine(
    login?.helper
      ? argv`swarmctl registry login ${prefix} --helper ${login.helper}`
      : argv`swarmctl registry login ${prefix} --username NAME`,
  );
  const text =
    login === undefined
      ? `if its registry requires a login: ${command}`
      : `it is pulled with the login for ${prefix}; ${login.error || `if that is wrong or has expired: ${command}`}`;
  return [{ kind: 'registry-login', text }];
}
