import { describe, expect, it, onTestFinished } from 'vitest';

import { answerRequests } from '../../agent/manager-requests.js';
import { AgentRequests as AgentRequestsService, Usage } from '../../api/index.js';
import { canceled, Code, SILENT_LOGGER } from '../../base/index.js';
import { UsageReports } from '../../features/usage/agent/usage-reports.js';
import { createClient, LocalChannel, type BoundService } from '../../rpc/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { AgentRequests } from './agent-requests.js';

const clock = new SimClock();

function channel(nodeId: string, services: readonly BoundService[]): LocalChannel {
  return new LocalChannel(services, () => ({ nodeId, role: 'swarm-worker', clusterId: 'c' }), { clock });
}

describe('an agent', () => {
  it('gets only requests that it can fulfil, and those that were made before it came', async () => {
    const agents = new AgentRequests();
    const life = new AbortController();
    onTestFinished(() => life.abort(canceled('the test')));
    const demand = { case: 'usageDemand', value: { $typeName: 'swarmkit.v1.UsageDemand' } } as const;
    agents.announce('reportsUsage', demand);
    const listen = (nodeId: string, able: object) => {
      const client = createClient(AgentRequestsService, channel(nodeId, [agents.service()]));
      const requests = client.listen(able, { signal: life.signal });
      return requests[Symbol.asyncIterator]().next();
    };
    const [first, other] = [listen('n1', { reportsUsage: true }), listen('n2', { takesImages: true })];
    expect(await first).toMatchObject({ value: { request: demand } });
    expect(agents.listeners('takesImages').map(({ nodeId }) => nodeId)).toEqual(['n2']);
    expect(agents.listener('n1', 'takesImages')).toBeUndefined();
    life.abort(canceled('the agents'));
    await expect(other).rejects.toMatchObject({ code: Code.CANCELED });
  });

  it('stays in its session with a manager that has no such requests', async () => {
    const life = new AbortController();
    const executor = { usage: async () => ({ tasks: new Map() }) };
    const service = { service: Usage, handlers: {} };
    let hasEnded = false;
    const run = answerRequests(
      channel('n1', [service]),
      [['usage', new UsageReports({ executor, clock, random: new SeededRandom(1), log: SILENT_LOGGER })]],
      life.signal,
    );
    const end = run.finally(() => {
      hasEnded = true;
    });
    await clock.advance(60_000);
    expect(hasEnded).toBe(false);
    life.abort(canceled('the agent'));
    await end.catch(() => undefined);
  });
});
