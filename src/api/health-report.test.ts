import { expect, it } from 'vitest';

import { hiddenTask } from '../features/users/manager/hidden-from-users.js';
import { unhealthyText } from './health-report.js';
import { create, masked, taskReason, TaskSchema, TaskState, textMask, type Task } from './index.js';

const STOCK = 'task: non-zero exit (0): dockerexec: unhealthy container';

function unhealthy(test: readonly string[], output: string, env: string[] = []): Task {
  return create(TaskSchema, {
    spec: { runtime: { case: 'container', value: { image: 'web', env, healthcheck: { test: [...test] } } } },
    status: {
      state: TaskState.FAILED,
      err: `task: non-zero exit (0): ${unhealthyText({ test, exitCode: 7, output })}`,
    },
  });
}

it('follows the text of stock, on one line and without control characters', () => {
  expect(unhealthy(['CMD', 'curl', '-f', 'x'], 'no\r\n\u001b[2Jroute\u2028\u202e\n').status?.err).toBe(
    `${STOCK}: health check "curl -f x" ended with 7: no [2Jroute`,
  );
});

it('says when the check printed nothing, or has no exit code', () => {
  expect(unhealthyText({ test: ['CMD-SHELL', 'exit 1'], exitCode: undefined, output: '\n' })).toBe(
    'dockerexec: unhealthy container: health check "exit 1" failed and printed nothing',
  );
});

it('keeps the start of a long command and the end of a long output, also in findings', () => {
  const reason = taskReason(unhealthy(['CMD', 'c'.repeat(500)], `${'😀'.repeat(4_000)} refused`));
  expect(reason).toMatch(/^it ended with exit code 0: .* "c{120}…" ended with 7: …(😀){232} refused$/u);
});

it('shows no value of the service in findings', () => {
  const task = unhealthy(['CMD-SHELL', 'mysqladmin -psesame77 ping'], 'denied: hunter22', ['KEY=hunter22']);
  expect(taskReason(task)).toMatch(/health check "mysqladmin -p\(hidden\) ping" ended with 7: denied: \(hidden\)$/);
});

it('is left out wherever values are hidden, as the output may quote a secret', () => {
  const task = unhealthy(['CMD', 'check'], 'from a "file"\nsesame');
  expect(hiddenTask(task).status?.err).toBe(STOCK);
  expect(textMask([])(`${task.status?.err}\nnext line`)).toBe(`${STOCK}\nnext line`);
  expect(masked({ why: taskReason(task) })).toEqual({
    why: 'it ended with exit code 0: dockerexec: unhealthy container',
  });
});
