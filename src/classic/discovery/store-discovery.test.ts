import { describe, expect, it } from 'vitest';

import { SimClock } from '../../sim/index.js';
import { StoreDiscovery } from './store-discovery.js';
import { ConsulStandIn } from './stores/consul-stand-in.test-helper.js';
import { ConsulStore } from './stores/consul-store.js';

const HEARTBEAT_MS = 60_000;

/** One store with a manager's discovery and an engine's own. */
function world() {
  const clock = new SimClock();
  const consul = new ConsulStandIn(clock);
  const options = { directory: 'docker/swarm/nodes', heartbeatMs: HEARTBEAT_MS, ttlMs: 3 * HEARTBEAT_MS };
  const discovery = new StoreDiscovery(options, { store: new ConsulStore(consul), clock });
  const stop = new AbortController();
  const told: (readonly string[] | string)[] = [];
  const watching = (async () => {
    for await (const seen of discovery.watch(stop.signal)) told.push(seen instanceof Error ? seen.message : seen);
  })();
  return {
    clock,
    consul,
    discovery,
    told,
    stop,
    watching,
    register: (addr: string) => discovery.register(addr, stop.signal),
  };
}

describe('discovery through a store', () => {
  it('reports the current addresses, and soon each change', async () => {
    const { clock, told, register, stop, watching } = world();
    await clock.advance(10);
    await register('a:1');
    await clock.advance(1_000);
    await register('b:1');
    await clock.advance(1_000);
    expect(told).toEqual([[], ['a:1'], ['a:1', 'b:1']]);
    await clock.advance(4 * HEARTBEAT_MS);
    await clock.advance(4 * HEARTBEAT_MS);
    expect(told.at(-1)).toEqual([]);
    stop.abort();
    await watching;
  });

  it('reports an outage of the store once, and keeps addresses until engines can register again', async () => {
    const { clock, consul, told, register } = world();
    await register('a:1');
    await register('b:1');
    await clock.advance(1_000);
    consul.isAway = true;
    await clock.advance(10 * HEARTBEAT_MS);
    expect(told).toEqual([[], ['a:1', 'b:1'], 'the stand-in is away']);
    consul.isAway = false;
    for (const id of consul.sessions) consul.invalidate(id);
    await clock.advance(20_000);
    expect(told.at(-1)).toEqual(['a:1', 'b:1']);
    await register('b:1');
    await clock.advance(HEARTBEAT_MS);
    expect(told.at(-1)).toEqual(['b:1']);
    expect(told.slice(1)).not.toContainEqual([]);
  });

  it('accepts no addresses from a directory with other content', async () => {
    const { clock, consul, told, stop } = world();
    await consul.call({ method: 'PUT', path: '/v1/kv/docker/swarm/nodes/x', body: 'no address' }, stop.signal);
    await clock.advance(1_000);
    expect(told).toEqual([[], 'docker/swarm/nodes: address no: missing port in address']);
  });
});
