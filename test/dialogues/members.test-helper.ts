import { afterEach, beforeEach, expect } from 'vitest';

import { imageOfSpec, isDrained, serviceNameOf, type Task } from '../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { FindingsWatch } from '../../src/features/findings/manager/index.js';
import { isUp } from '../../src/manager/orchestrator/task.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

/** A failed deployment pauses, because these tests are about what the group then goes through. */
export const MEMBER = 'healthy pauses com.swarmkit.data=stay com.swarmkit.member-of=db';
export const DEPLOY = 'deploy --timeout 2m';

export function members(image: string, count = 3, words = ''): string[] {
  return Array.from({ length: count }, (_, at) =>
    `declare db${at + 1} ${image} volume=v${at + 1} ${MEMBER} ${words}`.trim(),
  );
}

export function replicas(image: string): string {
  return `declare db ${image} replicas=3 start-first volume=v{{.Task.Slot}} ${MEMBER}`;
}

/** Gives each test of the file a swarm of three nodes, and returns the functions that act on it. */
export function memberDialogues() {
  let dialogue: ServiceDialogue;
  let fewest: number;

  beforeEach(async () => {
    dialogue = new ServiceDialogue();
    await dialogue.start();
    await run('nodes w1 w2 w3', 'image db:1 start=5s', 'image db:2 start=5s', 'image bad start=5s unhealthy');
  });

  afterEach(() => dialogue.stop());

  async function run(...commands: readonly string[]): Promise<string> {
    let output = '';
    for (const command of commands) output += await dialogue.answer(command);
    expect(output).not.toMatch(/swarmctl: (?!warning)/);
    return output;
  }

  async function fail(command: string): Promise<string> {
    const output = await dialogue.answer(command);
    expect(output).toMatch(/swarmctl: (?!warning)/);
    return output;
  }

  function running(prefix = 'shop_db'): readonly Task[] {
    const tasks = dialogue.world.store.view((tx) => tx.find('task', by.all()));
    return tasks.filter((task) => isUp(task) && serviceNameOf(task).startsWith(prefix));
  }

  const images = (prefix?: string): string[] =>
    running(prefix)
      .map(({ spec }) => imageOfSpec(spec))
      .sort();
  const nodes = (): string[] =>
    running()
      .map(({ nodeId }) => nodeId)
      .sort();
  const nodeOf = (service: string): string => running(`shop_${service}`)[0]?.nodeId ?? '';
  const hasDrained = (id: string): boolean => dialogue.world.store.view((tx) => isDrained(tx.get('node', id)));

  /** Counts the members that run from now on. */
  function watch(): void {
    const { clock } = dialogue.world;
    const own = dialogue;
    const look = (): void => {
      if (own !== dialogue) return;
      fewest = Math.min(fewest, running().length);
      clock.setTimer(100, look);
    };
    fewest = Infinity;
    look();
  }

  async function findings(): Promise<string> {
    const { store, clock } = dialogue.world;
    const found = await dialogue.world.wait(new FindingsWatch({ store, clock, log: SILENT_LOGGER }).list(NEVER));
    const text = found.map(({ severity, code, what, action }) => `${severity} ${code}: ${what}: ${action}`).join('\n');
    return text;
  }

  return {
    run,
    fail,
    running,
    images,
    nodes,
    nodeOf,
    hasDrained,
    watch,
    findings,
    answer: (command: string) => dialogue.answer(command),
    world: () => dialogue.world,
    /** The fewest members that have run at one time since `watch`. */
    fewest: () => fewest,
  };
}
