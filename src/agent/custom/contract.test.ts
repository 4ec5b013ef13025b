import { describe, expect, it } from 'vitest';

import { containerOfSpec } from '../../api/index.js';
import { HOUR_MS } from '../../base/index.js';
import { SeededRandom, SimClock, SimExecutor, type SimScript } from '../../sim/index.js';
import { brokenRules } from './contract.js';
import { inProcessExecutor } from './in-process.js';
import { asCustom } from './ours.test-helper.js';
import type { Executor, ExecutorCheck } from './types.js';

const EXAMPLES = {
  runs: { image: 'runs' },
  completes: { image: 'completes' },
  fails: { image: 'fails' },
  cannotStart: { image: 'missing' },
};

const SCRIPTS: Readonly<Record<string, SimScript>> = {
  runs: { startMs: 20, shutdownMs: 20 },
  completes: { runMs: 50 },
  fails: { runMs: 50, exitCode: 3 },
  missing: { prepareError: 'no such image' },
};

async function broken(check: ExecutorCheck, clock = new SimClock()): Promise<readonly string[]> {
  let isDone = false;
  const rules = brokenRules(check, { clock, random: new SeededRandom(1) }).finally(() => (isDone = true));
  rules.catch(() => undefined);
  await clock.runUntil(() => isDone, HOUR_MS);
  return rules;
}

/** Checks the simulator's executor, with some of its calls replaced. */
function brokenWith(change: (sound: Executor, host: SimExecutor) => Partial<Executor>): Promise<readonly string[]> {
  const clock = new SimClock();
  let host = new SimExecutor(
    { hostname: 'h', script: (task) => SCRIPTS[containerOfSpec(task.spec)?.image ?? ''] ?? {} },
    { clock },
  );
  const create = (): Executor => {
    host = host.successor();
    const sound = asCustom(host);
    return { ...sound, ...change(sound, host) };
  };
  return broken({ ...EXAMPLES, create, countRunning: () => host.running().length }, clock);
}

const never = (): Promise<never> => new Promise(() => undefined);

describe('the contract of executors', () => {
  it("is kept by the simulator's executor", async () => {
    expect(await brokenWith(() => ({}))).toEqual([]);
  });

  it('is kept by an executor that is made from a function', async () => {
    let running = 0;
    const create = () =>
      inProcessExecutor(async (task, signal) => {
        if (task.image === 'missing') throw new Error('no such function');
        running++;
        await task.sleep(task.image === 'runs' ? HOUR_MS : 50, signal).finally(() => running--);
        return task.image === 'fails' ? 3 : 0;
      });
    expect(await broken({ ...EXAMPLES, create, countRunning: () => running })).toEqual([]);
  });

  it.each<readonly [fault: string, Parameters<typeof brokenWith>[0], reported: string]>([
    [
      'does not wait',
      () => ({ wait: async () => 0 }),
      'until it is stopped: wait resolved with 0 while the task should',
    ],
    ['hangs in stop', () => ({ stop: never }), 'gave no answer within 10000 ms'],
    [
      'does not stop',
      () => ({ stop: () => undefined }),
      'until it is stopped: countRunning shows the task 1 times, not 0',
    ],
    [
      'ignores the end of the grace period',
      (sound) => ({ stop: (task, graceOver) => (graceOver.aborted ? undefined : sound.stop(task, graceOver)) }),
      'a stop without a grace period ends a task',
    ],
    [
      'loses the exit code',
      (sound) => ({ wait: async (task, signal) => void (await sound.wait(task, signal)) }),
      'a task that fails is reported as failed, however often wait is called: wait reported success',
    ],
    [
      'takes an unknown task for completed',
      (sound, host) => ({ wait: async (task, signal) => (host.container(task.id) ? sound.wait(task, signal) : 0) }),
      'and has not completed: wait reported success',
    ],
    [
      'cannot remove twice',
      (sound, host) => ({
        remove: (task, signal) =>
          host.container(task.id) ? sound.remove?.(task, signal) : Promise.reject(new Error('gone')),
      }),
      'changes nothing: remove threw "gone"',
    ],
    [
      'stops the task when its wait is cancelled',
      (sound, host) => ({ wait: (task, signal) => sound.wait(task, signal).finally(() => host.crash(task.id, 0)) }),
      'a wait that was cancelled leaves the task running',
    ],
    [
      'hangs when its start is cancelled',
      (sound) => ({ start: async (task, signal) => Promise.resolve(sound.start(task, signal)).catch(never) }),
      'a cancelled start gave no answer',
    ],
    [
      'starts a second copy after a restart',
      (sound, host) => {
        const known = new Set<string>();
        return {
          start: async (task, signal) => {
            const isForgotten = !known.has(task.id) && host.running().includes(task.id);
            const one = isForgotten ? { ...task, id: `${task.id}-again` } : task;
            known.add(task.id);
            await sound.prepare?.(one, signal);
            await sound.start(one, signal);
          },
        };
      },
      'can be started again, and runs once: countRunning shows the task 2 times, not 1',
    ],
    [
      'claims to keep tasks, and does not',
      (_sound, host) => {
        for (const id of host.present()) host.lose(id);
        return {};
      },
      'after a restart, a kept task has still completed',
    ],
  ])('is broken by an executor that %s', async (_fault, change, reported) => {
    expect(await brokenWith(change)).toContainEqual(expect.stringContaining(reported));
  });

  it('names what is wrong with the arguments of its check', async () => {
    const create = () => ({ start: () => undefined }) as unknown as Executor;
    await expect(broken({ ...EXAMPLES, create })).rejects.toThrow('create: executor.wait must be a function');
    await expect(broken({ create } as ExecutorCheck)).rejects.toThrow('runs must be the fields of a task');
    await expect(broken({ ...EXAMPLES, create, count: 1 } as ExecutorCheck)).rejects.toThrow(
      'there is no option count',
    );
  });
});
