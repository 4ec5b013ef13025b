import { expect, it } from 'vitest';

import type { Controller } from '../../../agent/exec/index.js';
import { BackupPipeSchema, create, TaskSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { servePipe } from './pipe-service.js';

/** Notes the variables of each command, and ends the first with this code. */
function container(commands: string[], firstCode: number): Controller {
  const fake: Pick<Controller, 'access'> = {
    async *access(action) {
      const count = commands.push(action.case === 'exec' ? action.value.env.join() : '');
      yield { case: 'exitCode', value: count === 1 ? firstCode : 0 };
    },
  };
  return fake as Controller;
}

it.each([
  [[], true],
  [[3n, 7n], true],
  [[3n], false],
])('dumps in a task of version 7 if the leader has allowed %s: %s', async (specVersions, isAllowed) => {
  const [inJob, inServer]: [string[], string[]] = [[], []];
  const pipe = create(BackupPipeSchema, { server: { case: 'serviceId', value: 'db' }, specVersions });
  const task = create(TaskSchema, { specVersion: { index: 7n } });
  const serving = () => ({ task, controller: container(inServer, 0) });
  await servePipe({ job: container(inJob, 70), taskId: 'a', pipe, scratch: undefined, serving }, NEVER);
  expect([inServer.length > 0, inJob.at(-1)?.includes('no permission')]).toEqual([isAllowed, !isAllowed]);
});
