import { describe, expect, it } from 'vitest';

import { create, NodeSchema, TaskSchema, Tunnels, type TunnelOffer } from '../../../api/index.js';
import { aborted, errorText, NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { createClient, LocalChannel, openTask, tunnelEnd } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { AgentTunnels } from '../agent/tunnels.js';
import { TunnelServer } from './tunnel-server.js';

/** A leader, and an agent whose commands never read their input. */
function setUp(agent: 'answers' | 'silent' | 'stock', onOffer?: (offer: TunnelOffer) => void) {
  const clock = new SimClock();
  const offers: TunnelOffer[] = [];
  const running = new Set<AbortSignal>();
  const bugs: string[] = [];
  const labels = agent === 'stock' ? {} : abilityLabels([PROTOCOL_LEVEL]);
  const server = new TunnelServer({
    clock,
    random: new SeededRandom(1),
    log: { ...SILENT_LOGGER, reportFailure: (error) => bugs.push(errorText(error)) },
    node: (id) => create(NodeSchema, { id, description: { hostname: 'w1', engine: { labels } } }),
    task: (id) => create(TaskSchema, { id, nodeId: 'n1', slot: 1n, serviceAnnotations: { name: 'web' } }),
    offer: (_nodeId, offer) => {
      offers.push(offer);
      onOffer?.(offer);
      if (agent === 'answers') void tunnels.take(offer, NEVER);
      return agent !== 'stock';
    },
  });
  const channelOf = (nodeId: string) =>
    new LocalChannel([server.service()], () => ({ nodeId, role: 'swarm-worker', clusterId: 'c' }));
  const tunnels: AgentTunnels = new AgentTunnels({
    connection: { channel: channelOf('n1') },
    clock,
    log: SILENT_LOGGER,
    handlers: {
      async *task(_start, _input, signal) {
        running.add(signal);
        yield { case: 'ready', value: {} };
        await aborted(signal);
        running.delete(signal);
      },
    },
  });
  const join = (nodeId: string) => {
    const requests = ReadableStream.from([{ part: { case: 'join', value: offers[0]?.tunnelId ?? '' } } as const]);
    return createClient(Tunnels, channelOf(nodeId)).join(requests, { signal: NEVER })[Symbol.asyncIterator]().next();
  };
  return {
    clock,
    bugs,
    running,
    join,
    open: () => openTask(server.opener, 't1', { case: 'attach', value: {} }, NEVER),
  };
}

describe('TunnelServer', () => {
  it('refuses a stock node at once, with the command that works', async () => {
    await expect(setUp('stock').open()).rejects.toThrow('ssh -t w1 docker exec -it web.1.t1 sh');
  });

  it('waits ten seconds for the offered node, and lets no other join', async () => {
    const { clock, open, join } = setUp('silent');
    const opening = open().catch(errorText);
    await clock.advance(9_000);
    await expect(join('n2')).rejects.toThrow('no such tunnel');
    await clock.advance(2_000);
    expect(await opening).toContain('node w1 did not answer within 10 s');
    await expect(join('n1')).rejects.toThrow('no such tunnel');
  });

  it('survives and reports a bug in its clean-up', async () => {
    const { clock, bugs, open } = setUp('silent', ({ isWithdrawn }) => {
      if (isWithdrawn) throw new TypeError('a bug');
    });
    const opening = open().catch(errorText);
    await clock.advance(11_000);
    expect(await opening).toContain('did not answer');
    expect(bugs).toEqual(['a bug']);
  });

  it('reports a bug in its offer, besides failing with it', async () => {
    const { bugs, open } = setUp('silent', () => {
      throw new TypeError('a bug');
    });
    expect(await open().catch(errorText)).toContain('a bug');
    expect(bugs).toEqual(['a bug']);
  });

  it('lets the node join only once', async () => {
    const { open, join } = setUp('answers');
    using _ = await open();
    await expect(join('n1')).rejects.toThrow('no such tunnel');
  });

  it('allows 32 tunnels to a node, and frees one that is full of unread input', async () => {
    const { clock, running, open } = setUp('answers');
    const [first] = await Promise.all(Array.from({ length: 32 }, open));
    await expect(open()).rejects.toThrow('node w1 has 32 open');
    first?.feed(ReadableStream.from([new Uint8Array(3e6)]));
    await clock.advance(1);
    first?.[Symbol.dispose]();
    await clock.advance(1);
    expect(running.size).toBe(31);
    await open();
    expect(running.size).toBe(32);
  });

  it('fails with the source of the input', async () => {
    const tunnel = await setUp('answers').open();
    tunnel.feed(new ReadableStream({ start: (source) => source.error(new Error('unreadable')) }));
    await expect(tunnelEnd(tunnel)).rejects.toThrow('unreadable');
  });
});
