import { expect, it } from 'vitest';

import { StoredLogs } from '../../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import type { AgentRequests } from '../../../manager/agent-requests/index.js';
import { createClient, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { MemoryStore } from '../../../store/index.js';
import { LogServer } from './log-server.js';

it('refuses an empty stack, which would delete the logs of all services without one', async () => {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  const agents = {} as AgentRequests;
  const server = new LogServer({ store, clock, agents, log: SILENT_LOGGER, isRestricted: () => false });
  const client = createClient(StoredLogs, new LocalChannel([server.service()], () => undefined));
  await expect(client.removeLogs({ stack: '' }, { signal: NEVER })).rejects.toThrow('stack: must not be empty');
});
