import { beforeEach, describe, expect, it } from 'vitest';
import { Code, SILENT_LOGGER, type Clock } from '../../base/index.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { proposeCreation } from './fakes.test-helper.js';
import { ids, proposeEach, startMember, type Running } from './member.test-helper.js';

let disk: SimDisk;
let simulated: SimClock;
/** While defined, it takes the calls that wait for the next turn of the event loop. */
let held: (() => void)[] | undefined;

const clock: Clock = {
  nowMs: () => simulated.nowMs(),
  monotonicMs: () => simulated.monotonicMs(),
  setTimer: (delayMs, callback) => {
    if (delayMs > 0 || held === undefined) return simulated.setTimer(delayMs, callback);
    held.push(callback);
    return { cancel: () => undefined };
  },
};

function release(): void {
  const calls = held ?? [];
  held = undefined;
  for (const call of calls) simulated.setTimer(0, call);
}

function start(): Promise<Running> {
  return startMember({ disk, clock, random: new SeededRandom(1), log: SILENT_LOGGER });
}

/** A member that has answered the write `c2`, and has had no turn of the event loop since. */
async function justAnswered(): Promise<Running & { readonly index: bigint }> {
  const running = await start();
  await proposeEach(running, ids(1, 1));
  await simulated.advance(10);
  held = [];
  return { ...running, index: await proposeCreation(running.node, running.store, 'c2') };
}

/** A member whose disk has not finished the write `c2`. */
async function stillWriting(): Promise<Running & { readonly answer: Promise<bigint>; readonly finish: () => void }> {
  const running = await start();
  await proposeEach(running, ids(1, 1));
  await simulated.advance(10);
  const { promise, resolve: finish } = Promise.withResolvers<void>();
  disk.intercept = ({ kind }) => (kind === 'write' ? promise : undefined);
  return { ...running, answer: proposeCreation(running.node, running.store, 'c2'), finish };
}

beforeEach(() => {
  disk = new SimDisk();
  simulated = new SimClock();
  held = undefined;
});

describe('a lone write to the only member', () => {
  it('reaches the disk before its proposer goes on', async () => {
    const { node, store } = await start();
    await simulated.advance(10);
    const begun: string[] = [];
    disk.intercept = ({ kind }) => void begun.push(kind);
    const answer = proposeCreation(node, store, 'c1');
    expect(begun).toEqual(['write']);
    await answer;
  });

  it('is not applied before it is durable, though the core has committed it and goes on', async () => {
    const { node, store, answer, finish } = await stillWriting();
    const next = proposeCreation(node, store, 'c3');
    await simulated.advance(10_000);
    const { committedIndex, appliedIndex } = node.status();
    expect(committedIndex).toBe(appliedIndex + 1n);
    expect(store.ids).toEqual(ids(1, 1));
    finish();
    expect([await answer, await next]).toEqual([committedIndex, committedIndex + 1n]);
    expect(store.ids).toEqual(ids(1, 3));
  });

  it('leaves a log that opens if the machine crashes during the write', async () => {
    await stillWriting();
    await simulated.advance(10_000);
    disk = disk.crash();
    const running = await start();
    await proposeEach(running, ids(3, 3));
    expect(running.store.ids).toEqual(['c1', 'c3']);
  });

  it('is finished by a member that is told to stop during the write', async () => {
    const { answer, finish, stop } = await stillWriting();
    const stopped = stop();
    await simulated.advance(10);
    finish();
    await answer;
    expect(await stopped).toBeUndefined();
    expect((await start()).store.ids).toEqual(ids(1, 2));
  });

  it('is committed, applied and durable when it is answered', async () => {
    const { node, index } = await justAnswered();
    expect(held).not.toEqual([]);
    expect(node.status()).toMatchObject({ committedIndex: index, appliedIndex: index });
    disk = disk.crash();
    held = undefined;
    expect((await start()).store.ids).toEqual(ids(1, 2));
  });

  it('is applied once, and before writes that follow its answer at once', async () => {
    const { node, store, index } = await justAnswered();
    const next = Promise.all(ids(3, 4).map((id) => proposeCreation(node, store, id)));
    release();
    expect(await next).toEqual([index + 1n, index + 2n]);
    await simulated.advance(10);
    expect(store.ids).toEqual(ids(1, 4));
  });

  it('is applied once if the member stops right after the answer', async () => {
    const { store, stop } = await justAnswered();
    const stopped = stop();
    release();
    expect(await stopped).toBeUndefined();
    expect(store.ids).toEqual(ids(1, 2));
    expect((await start()).store.ids).toEqual(ids(1, 2));
  });

  it('is not applied if the disk fails', async () => {
    const { node, store } = await justAnswered();
    release();
    await simulated.advance(10);
    disk.failNext('sync', 'EIO');
    await expect(proposeCreation(node, store, 'c3')).rejects.toMatchObject({ code: Code.INTERNAL });
    expect(store.ids).toEqual(ids(1, 2));
  });
});
