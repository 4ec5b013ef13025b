import { expect, it } from 'vitest';

import { create, TaskSchema } from '../api/index.js';
import { localTask } from './local-task.js';

it.each([
  ['its creation', { meta: { createdAt: { seconds: 5n } } }, 5_000],
  ['its status, if an earlier release has stored it', {}, 7_000],
])('a task claims the address of its service since %s', (_, fields, expected) => {
  const task = create(TaskSchema, {
    spec: { runtime: { case: 'container', value: { labels: { 'com.swarmkit.address': 'keep' } } } },
    status: { timestamp: { seconds: 7n } },
    ...fields,
  });
  expect(localTask(task, 'ready').heirSinceMs).toBe(expected);
});
