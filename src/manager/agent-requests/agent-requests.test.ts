import { describe, expect, it, onTestFinished } from 'vitest';

import { answerRequests } from '../../agent/manager-requests.js';
import { AgentRequests as AgentRequestsService, Images, Tunnels, Usage } from '../../api/index.js';
import { canceled, Code, SILENT_LOGGER } from '../../base/index.js';
import { ImageServer } from '../../features/images/manager/index.js';
import { UsageReports } from '../../features/usage/agent/usage-reports.js';
import { UsageServer } from '../../features/usage/manager/index.js';
import { createClient, LocalChannel, type BoundService } from '../../rpc/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { MemoryStore } from '../../store/index.js';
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

  it('of an earlier release gets the requests of each kind in a stream of its own', async () => {
    const agents = new AgentRequests();
    const leader = { find: async () => ({ kind: 'self' }) as const };
    const services = [
      agents.service(),
      new UsageServer({ clock, agents, leader, store: new MemoryStore({}, { clock }), log: SILENT_LOGGER }).service(),
      new ImageServer({
        clock,
        random: new SeededRandom(1),
        agents,
        store: new MemoryStore({}, { clock }),
        tunnels: createClient(Tunnels, new LocalChannel([], () => undefined)),
      }).service(),
    ];
    const life = new AbortController();
    onTestFinished(() => life.abort(canceled('the test')));
    const call = { signal: life.signal };
    const via = channel('n1', services);
    const demands = createClient(Usage, via).listenDemand({}, call)[Symbol.asyncIterator]();
    const offers = createClient(Images, via).listenOffers({}, call)[Symbol.asyncIterator]();
    const next = Promise.all([demands.next(), offers.next()]);
    await clock.advance(1);
    await createClient(Usage, via).readUsage({}, call);
    const image = { name: 'web:2', imageId: 'sha256:1', layers: ['a'] };
    const offered = createClient(Images, via).offerImage(image, call);
    expect(await next).toMatchObject([{ value: { period: { seconds: 5n } } }, { value: { name: 'web:2' } }]);
    await clock.advance(60_000);
    await offered;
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
