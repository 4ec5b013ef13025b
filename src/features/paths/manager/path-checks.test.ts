import { expect, it, onTestFinished } from 'vitest';

import {
  create,
  NodeStatus_State,
  Paths,
  ProbeOrderSchema,
  StoreSnapshotSchema,
  toBinary,
  type PathProbe,
  type ProbeOrder,
} from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import type { Listener } from '../../../manager/agent-requests/index.js';
import { createClient, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SeededRandom } from '../../../sim/random.js';
import { MemoryStore } from '../../../store/index.js';
import { joinedOrder } from '../agent/probe-orders.js';
import { PathChecks } from './path-checks.js';
import { checkPaths } from './path-report.js';

const hostOf = (id: string): string => `10.0.${Number(id) >> 8}.${Number(id) & 255}`;

/** Nodes with the ids 0000, 0001 and so on. `loses` gets the receiver of a probe. */
function swarmOf(length: number, loses: (nodeId: string, probe: PathProbe) => boolean, sourceOf = hostOf) {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  const ids = Array.from({ length }, (_, at) => `${at}`.padStart(4, '0'));
  const nodes = ids.map((id) => ({ id, status: { state: NodeStatus_State.READY, addr: sourceOf(id) } }));
  const networks = [
    { id: 'in', spec: { ingress: true, annotations: { name: 'in' } }, driverState: { name: 'overlay' } },
  ];
  store.restore(create(StoreSnapshotSchema, { nodes, networks }), 1n);
  const [orders, away] = [[] as ProbeOrder[], new Set<string>()];
  /** Nodes whose way in is closed, and those of a release that does not test it. */
  const closed = new Set<string>();
  const clientOf = (nodeId: string) =>
    createClient(
      Paths,
      new LocalChannel([checks.service()], () => ({ nodeId, role: 'swarm-manager', clusterId: 'c' }), { clock }),
    );
  const last = new Map<string, ProbeOrder>();
  const answer = (nodeId: string, part: ProbeOrder) => {
    const order = joinedOrder(last.get(nodeId), part);
    last.set(nodeId, order);
    orders.push(part);
    if (part.hasMore) return clientOf(nodeId).reportProbes({ orderId: order.id }, { signal: NEVER });
    if (order.step === 'ways') {
      const inward = { way: 'in', state: closed.has(nodeId) ? 'closed' : 'open', reason: 'why', remedy: 'fix it' };
      const ways = [inward, { way: 'out', state: 'unknown', reason: 'no route' }];
      return clientOf(nodeId).reportProbes({ orderId: order.id, ways }, { signal: NEVER });
    }
    const missed = order.probes.filter((probe) => order.step === 'collect' && loses(nodeId, probe)).map(({ id }) => id);
    const done = order.probes.map(({ id }) => id).filter((id) => !missed.includes(id));
    const [host, tunnels] = [hostOf(nodeId), [{ networkId: 'n'.repeat(25), address: hostOf(nodeId), mtu: 1_500 }]];
    const end = { gossipHost: host, dataHost: host, dataPort: 7_777, tunnels };
    return clientOf(nodeId).reportProbes({ orderId: order.id, end, done, missed }, { signal: NEVER });
  };
  const listener = (nodeId: string): Listener | undefined => {
    const push = ({ request }: { request: { value: ProbeOrder } }) => answer(nodeId, request.value);
    return away.has(nodeId) ? undefined : ({ nodeId, requests: { push } } as unknown as Listener);
  };
  const checks: PathChecks = new PathChecks({ store, clock, random: new SeededRandom(1), agents: { listener } });
  const life = new AbortController();
  const running = checks.run(life.signal);
  const stop = (): Promise<void> => {
    life.abort();
    return running;
  };
  onTestFinished(stop);
  return { clock, checks, orders, away, closed, stop, check: () => checkPaths(clientOf('0000'), NEVER) };
}

it('gives one finding for one firewalled node among 50', async () => {
  expect((await swarmOf(50, (to) => to === '0020').check()).findings).toMatchObject([
    {
      what: 'nothing passes on 7777/udp, 7946/tcp, 7946/udp from 0012, 0013, 0014 and 13 more to 0020',
      action: expect.stringContaining('from all nodes to 10.0.0.20 '),
    },
  ]);
  const { findings } = await swarmOf(50, (_, { host }) => host === hostOf('0020')).check();
  expect(findings).toMatchObject([{ nodeId: '0020', action: expect.stringContaining('from 10.0.0.20 to all nodes') }]);
});

it('names the address from which an unreachable node connects', async () => {
  const actionWith = async (source: string, closedWays: RegExp) => {
    const sourceOf = (id: string) => (id === '0001' ? source : hostOf(id));
    const { findings } = await swarmOf(2, (_, { way }) => closedWays.test(way), sourceOf).check();
    return findings?.[0]?.action;
  };
  expect(await actionWith('10.0.9.9', /./)).toMatch(
    /^0001 advertises 10.0.0.1, but connects from 10.0.9.9; .*--advertise-addr 10.0.9.9.*otherwise allow /,
  );
  expect(await actionWith('10.0.9.9', /udp|tunnel/)).toMatch(/^allow /);
  for (const source of ['', '127.0.0.1', '0.0.0.0']) expect(await actionWith(source, /./)).toMatch(/^allow /);
});

it('gives one finding for a port that is closed everywhere', async () => {
  const { findings } = await swarmOf(10, (_, { way }) => way === 'tunnel').check();
  expect(findings).toMatchObject([{ id: 'path-closed', what: expect.stringContaining('7777/udp between many nodes') }]);
});

it.each([576, 1_280, 1_421, 1_498])('finds that %i bytes pass on the narrowest path', async (size) => {
  const { findings } = await swarmOf(3, (to, { bytes }) => bytes > (to === '0001' ? size : 1_499)).check();
  expect(findings).toMatchObject([{ what: `only packets of up to ${size} bytes pass from 0002 to 0001` }]);
});

it('takes neither two lost rounds for a closed port, nor three for a narrow link', async () => {
  const seen = new Map<string, number>();
  const { check } = swarmOf(2, (to, { way, bytes }) => {
    const key = `${to} ${way} ${bytes}`;
    const count = (seen.get(key) ?? 0) + 1;
    seen.set(key, count);
    return count <= (bytes === 1_500 ? 3 : 2);
  });
  expect((await check()).findings).toEqual([]);
});

it('blames no path when a node stops answering during the check', async () => {
  const { check, away } = swarmOf(3, (to, { host }) => {
    away.add('0001');
    return to === '0001' || host === hostOf('0001');
  });
  expect(await check()).toMatchObject({ findings: [], checked: 2, unchecked: ['0001: no answer in time'] });
});

it('keeps a finding while its node connects again', async () => {
  const { check, away } = swarmOf(3, (to) => to === '0001');
  const { findings } = await check();
  expect(findings).toHaveLength(1);
  away.add('0001');
  expect(await check()).toMatchObject({ findings, checked: 2, unchecked: ['0001: no answer in time'] });
});

it('takes 250 of 3,000 nodes at a time', async () => {
  const { check, orders } = swarmOf(3_000, (to) => to === '0300');
  const unchecked = [expect.stringContaining('and 2730 more: one check covers 250 nodes')];
  expect(await check()).toMatchObject({ findings: [], checked: 4_000, unchecked });
  expect(orders).toHaveLength(5_500 + 3_000);
  expect(Math.max(...orders.map((order) => toBinary(ProbeOrderSchema, order).length))).toBeLessThan(1_000);
  expect((await check()).findings).toMatchObject([{ nodeId: '0300' }]);
});

it('counts no way as checked that a node has not decided', async () => {
  const { check, away } = swarmOf(2, () => false);
  away.add('0001');
  expect((await check()).ways).toEqual({
    checked: 1,
    summary: 'Inbound and outbound paths of nodes: 1 of 4 checked.',
    unchecked: ['0000: the way out: no route', '0001: stock Docker, or a swarmd that is not connected'],
  });
});

it('finds a closed way unasked, and then asks only that node until it says that the way is open', async () => {
  const { clock, checks, orders, away, closed } = swarmOf(3, () => false);
  closed.add('0001');
  await clock.advance(14 * 60_000);
  expect(orders).toEqual([]);
  await clock.advance(105_000);
  expect(orders.map(({ step }) => step)).toEqual(['ways', 'ways', 'ways', 'ways']);
  closed.clear();
  away.add('0001');
  await clock.advance(60_000);
  expect(checks.findings).toMatchObject([{ id: 'way-closed:0001:in', why: 'why', action: 'on 0001, fix it' }]);
  away.clear();
  await clock.advance(120_000);
  expect([checks.findings, orders.length]).toEqual([[], 5]);
});

it('lets callers share a check', async () => {
  const { check, orders } = swarmOf(2, () => false);
  const reports = await Promise.all(Array.from({ length: 20 }, check));
  expect(new Set(reports.map(({ checked }) => checked))).toEqual(new Set([2]));
  expect(orders.length).toBeLessThanOrEqual(16 + 4);
});

it('tells a caller when the leadership ends', async () => {
  const { check, stop } = swarmOf(2, () => false);
  const [{ summary }] = await Promise.all([check(), stop()]);
  expect(summary).toContain('the leader is changing');
});
