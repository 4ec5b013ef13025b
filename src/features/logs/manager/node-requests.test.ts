import { expect, it } from 'vitest';

import {
  create,
  NodeSchema,
  NodeStatus_State,
  ReportLogsRequestSchema,
  type RequestToAgent,
} from '../../../api/index.js';
import type { AgentRequests } from '../../../manager/agent-requests/index.js';
import { SimClock } from '../../../sim/clock.js';
import { NodeRequests } from './node-requests.js';

it('asks a node again in its new session, but not after its first page', async () => {
  const clock = new SimClock();
  const newSession = () => ({ requests: [] as { request: RequestToAgent }[] });
  let session = newSession();
  const requests = new NodeRequests({ agents: { listener: () => session } as unknown as AgentRequests, clock });
  const node = create(NodeSchema, { id: 'node', status: { state: NodeStatus_State.READY } });
  const reader = new AbortController();
  const firstPage = requests.ask(node, { case: 'removeStack', value: 'shop' }, reader.signal).next();
  await clock.advance(1_000);
  expect(session.requests).toHaveLength(1);

  session = newSession();
  await clock.advance(1_000);
  const request = session.requests[0]?.request;
  const orderId = request?.case === 'logOrder' ? request.value.id : expect.unreachable();
  const taken = requests.take('node', create(ReportLogsRequestSchema, { orderId, page: { services: ['shop_web'] } }));
  expect((await firstPage).value).toMatchObject({ services: ['shop_web'] });

  session = newSession();
  await clock.advance(1_000);
  expect(session.requests).toEqual([]);
  reader.abort();
  await taken;
});
