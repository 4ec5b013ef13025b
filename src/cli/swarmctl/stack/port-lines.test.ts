import { expect, it } from 'vitest';

import { create, NodeSchema, ServiceSchema, TaskSchema, TaskState } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import type { Connection } from '../../../features/connection.js';
import { PUBLISH_LABEL } from '../../../features/ports/model/index.js';
import { SimClock } from '../../../sim/index.js';
import { portLines } from './port-lines.js';

it('names a port on one address, with the node on which it answers', async () => {
  const value = { labels: { [PUBLISH_LABEL]: '127.0.0.1:8080:80,[::1]:8080:80' } };
  const spec = { annotations: { name: 'shop_web' }, task: { runtime: { case: 'container' as const, value } } };
  const task = { nodeId: 'n', desiredState: TaskState.RUNNING, status: { state: TaskState.RUNNING } };
  const control = {
    listTasks: async () => ({ tasks: [create(TaskSchema, task)] }),
    listNodes: async () => ({ nodes: [create(NodeSchema, { id: 'n', description: { hostname: 'h1' } })] }),
  };
  const connection = { control, clock: new SimClock(), signal: NEVER, timeLimit: { leftMs: Infinity } };
  expect(await portLines(connection as unknown as Connection, [create(ServiceSchema, { spec })])).toEqual([
    '  port 127.0.0.1:8080/tcp -> shop_web:80 (on h1)',
    '  port [::1]:8080/tcp -> shop_web:80 (on h1)',
  ]);
});
