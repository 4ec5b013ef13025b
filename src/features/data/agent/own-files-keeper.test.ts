import { describe, expect, it, onTestFinished } from 'vitest';

import { create, NAMESPACE_LABEL, TaskSchema, TaskState, timestampFromMs, type Task } from '../../../api/index.js';
import { canceled, refusal, SILENT_LOGGER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { DATA_KEEP_LABEL, DEFAULTS_LABEL } from '../../../specs/labels.js';
import { hasEndedUnasked, hasRunLongEnough } from '../model/ended-containers.js';
import { OwnFilesKeeper } from './own-files-keeper.js';

const MINUTE_MS = 60_000;
const OF_COMPOSE = { [NAMESPACE_LABEL]: 'shop', [DEFAULTS_LABEL]: 'true' };

function task(id: string, state: TaskState, labels: Record<string, string> = OF_COMPOSE): Task {
  const status = { state, timestamp: timestampFromMs(10 * MINUTE_MS) };
  return create(TaskSchema, { id, serviceId: 'web', status, serviceAnnotations: { labels } });
}

function startKeeper() {
  const node = { clock: new SimClock(), isFull: false, attempts: 0, copied: new Set<string>() };
  const setAside = async ({ id }: Task): Promise<string> => {
    node.attempts++;
    if (node.isFull) throw refusal('the disk is full');
    node.copied.add(id);
    return id;
  };
  const keeper = new OwnFilesKeeper({ files: { setAside }, clock: node.clock, log: SILENT_LOGGER });
  const life = new AbortController();
  const running = keeper.run(life.signal);
  onTestFinished(async () => {
    life.abort(canceled('the test'));
    await expect(running).rejects.toThrow('the test');
  });
  return { node, keeper, signal: life.signal };
}

it("sets aside the files of a Compose project's ended tasks, and of no others", async () => {
  const { node, keeper } = startKeeper();
  keeper.observe(task('crashed', TaskState.FAILED));
  keeper.observe(task('running', TaskState.RUNNING));
  keeper.observe(task('of a stack file', TaskState.FAILED, { [NAMESPACE_LABEL]: 'shop' }));
  keeper.observe(task('cache', TaskState.FAILED, { ...OF_COMPOSE, [DATA_KEEP_LABEL]: 'false' }));
  keeper.observe({ ...task('removed', TaskState.FAILED), desiredState: TaskState.REMOVE });
  await node.clock.advance(1);
  expect([...node.copied]).toEqual(['crashed']);
});

it('backs off while the disk is full, and makes the copy later', async () => {
  const { node, keeper } = startKeeper();
  node.isFull = true;
  keeper.observe(task('crashed', TaskState.FAILED));
  await node.clock.advance(60 * MINUTE_MS);
  expect(node.attempts).toBeLessThan(12);
  node.isFull = false;
  await node.clock.advance(30 * MINUTE_MS);
  expect([...node.copied]).toEqual(['crashed']);
});

it('holds back the removal of one container of a service until its copy is made', async () => {
  const { node, keeper, signal } = startKeeper();
  node.isFull = true;
  const removed: string[] = [];
  const removals = ['first', 'second'].map(async (id) => {
    await keeper.beforeRemoval(task(id, TaskState.FAILED), signal);
    removed.push(id);
  });
  await node.clock.advance(MINUTE_MS);
  expect(removed).toEqual(['second']);
  node.isFull = false;
  await node.clock.advance(2 * MINUTE_MS);
  await Promise.all(removals);
  expect([...node.copied]).toEqual(['first']);
});

describe('a container', () => {
  const ended = (finishedMs: number, exitCode = 0) => ({ startedMs: 0, finishedMs, exitCode });

  it.each([
    ['that has crashed', TaskState.FAILED, ended(10 * MINUTE_MS, 1), true],
    ['that an update has stopped', TaskState.SHUTDOWN, ended(10 * MINUTE_MS - 300), false],
    ['whose task was given up during a reboot', TaskState.SHUTDOWN, ended(9 * MINUTE_MS), true],
    ['whose task was given up during a power cut', TaskState.SHUTDOWN, ended(10 * MINUTE_MS - 300, 255), true],
  ])('%s is told from one that was asked to end', (_what, state, container, isUnasked) => {
    expect(hasEndedUnasked(task('t', state), container)).toBe(isUnasked);
  });

  it.each([
    [5_000, 3],
    [10 * MINUTE_MS, 7],
    [30 * 24 * 60 * MINUTE_MS, 19],
  ])('that always crashes after %d ms leaves %d copies', (runMs, wanted) => {
    let copies = 0;
    while (hasRunLongEnough(ended(runMs), copies)) copies++;
    expect(copies).toBe(wanted);
  });
});
