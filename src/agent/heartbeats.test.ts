import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { Heartbeats, LocalChannel, bindService, durationFromMs, type RpcChannel } from '../api/index.js';
import { AsyncQueue, Code, SwarmError } from '../base/index.js';
import { SimClock } from '../sim/index.js';
import { sendHeartbeats } from './heartbeats.js';

type Schedule = readonly [waitMs: number, periodMs: number];

class StoppedClock extends SimClock {
  stoodStillMs = 0;
  override monotonicMs(): number {
    return super.monotonicMs() + this.stoodStillMs;
  }
}

/** A leader that counts pings, and an agent's heartbeats to it. */
class World {
  readonly clock = new StoppedClock();
  readonly stopping = new AbortController();
  readonly schedules = new AsyncQueue<Schedule | SwarmError>(10);
  readonly pingsAtMs: number[] = [];
  readonly beatsAtMs: number[] = [];
  readonly calls: AbortSignal[] = [];
  answer = (): Promise<boolean> => Promise.resolve(true);
  failure: unknown;

  async start(first?: Schedule | SwarmError): Promise<void> {
    if (first !== undefined) this.schedules.push(first);
    sendHeartbeats(this.#channel(), 's1', this.clock, this.stopping.signal).catch((error: unknown) => {
      this.failure = error;
    });
    await this.clock.settle();
  }

  async *#countPings(signal: AbortSignal) {
    this.calls.push(signal);
    for await (const next of this.schedules.iterate(signal)) {
      if (next instanceof SwarmError) throw next;
      yield { wait: durationFromMs(next[0]), period: durationFromMs(next[1]) };
    }
  }

  async *#beat(requests: AsyncIterable<unknown>) {
    for await (const _ of requests) {
      this.beatsAtMs.push(this.clock.monotonicMs());
      yield { period: durationFromMs(5_000) };
    }
  }

  #channel(): RpcChannel {
    const service = bindService(Heartbeats, {
      countPings: (_, { signal }) => this.#countPings(signal),
      beat: (requests) => this.#beat(requests),
    });
    const channel = new LocalChannel([service], () => ({ nodeId: 'n1', role: 'swarm-worker', clusterId: 'c1' }));
    const serverStream = channel.serverStream.bind(channel);
    channel.serverStream = (method, request, options) => {
      options.onConnected?.(() => {
        this.pingsAtMs.push(this.clock.monotonicMs());
        return this.answer();
      });
      return serverStream(method, request, options);
    };
    return channel;
  }
}

let world: World;
beforeEach(() => {
  world = new World();
});
afterEach(() => world.stopping.abort());

describe('heartbeats as pings', () => {
  it('follow the newest schedule', async () => {
    await world.start([4_700, 5_000]);
    await world.clock.advance(15_000);
    world.schedules.push([900, 1_000]);
    await world.clock.advance(3_000);
    expect(world.pingsAtMs).toEqual([4_700, 9_700, 14_700, 15_900, 16_900, 17_900]);
    expect(world.beatsAtMs).toEqual([]);
  });

  it('stay on schedule after the agent was held up, without making up for missed ones', async () => {
    await world.start([5_000, 5_000]);
    world.clock.stoodStillMs = 12_000;
    await world.clock.advance(13_000);
    expect(world.pingsAtMs).toEqual([17_000, 20_000, 25_000]);
  });

  it('fail when a ping gets no answer in 5 s', async () => {
    await world.start([5_000, 5_000]);
    world.answer = () => new Promise(() => {});
    await world.clock.advance(9_999);
    expect(world.failure).toBeUndefined();
    await world.clock.advance(1);
    expect(world.failure).toMatchObject({ code: Code.DEADLINE_EXCEEDED });
    expect(world.calls.map(({ aborted }) => aborted)).toEqual([true]);
  });

  it('fail when no schedule comes in 5 s', async () => {
    await world.start();
    await world.clock.advance(5_000);
    expect(world.failure).toMatchObject({ code: Code.DEADLINE_EXCEEDED });
    expect(world.pingsAtMs).toEqual([]);
  });

  it.each([
    [(): unknown => world.schedules.push(new SwarmError(Code.NOT_FOUND, 'node not registered')), Code.NOT_FOUND],
    [(): unknown => world.schedules.close(), Code.UNAVAILABLE],
  ])('fail at once when their call ends (%#)', async (end, code) => {
    await world.start([5_000, 5_000]);
    end();
    await world.clock.settle();
    expect(world.failure).toMatchObject({ code });
  });

  it('go on with a new call when the connection of the old one closes', async () => {
    await world.start([5_000, 5_000]);
    world.answer = () => Promise.resolve(false);
    await world.clock.advance(5_000);
    expect(world.calls.map(({ aborted }) => aborted)).toEqual([true, false]);
    world.answer = () => Promise.resolve(true);
    world.schedules.push([4_500, 5_000]);
    await world.clock.advance(10_000);
    expect(world.pingsAtMs).toEqual([5_000, 9_500, 14_500]);
  });

  it('become messages where the leader does not hear pings', async () => {
    await world.start(new SwarmError(Code.UNIMPLEMENTED, 'pings do not reach the leader'));
    await world.clock.advance(10_000);
    expect(world.beatsAtMs).toEqual([0, 5_000, 10_000]);
    expect(world.pingsAtMs).toEqual([]);
  });
});
