import { expect, it } from 'vitest';

import type { StoredImage } from '../../../agent/exec/index.js';
import { Cleanup, CleanupOrderSchema, create, TaskSchema, type Task } from '../../../api/index.js';
import { canceled, NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { Cleaner, type CleanerDeps } from './cleaner.js';

const KEEP_MS = 10_000;

function image(id: string, names = [`${id}:1`]): StoredImage {
  return { id, names, sizeBytes: 1, layers: [id], createdMs: 0, taggedMs: 0 };
}

/** A node with an empty engine, and a leader that needs no image. */
async function begin() {
  const clock = new SimClock();
  const images = new Map<string, StoredImage>();
  const tasks: Task[] = [];
  const hooks = { afterRemoval: async (): Promise<unknown> => undefined, canList: true };
  const storage = {
    watchPulls: () => undefined,
    listImages: async () => (hooks.canList ? [...images.values()] : Promise.reject(new Error('busy'))),
    findImage: async (name: string) => [...images.values()].find(({ id, names }) => [id, ...names].includes(name)),
    listContainers: async () => [],
    removeImage: async ({ id }: StoredImage) => {
      images.delete(id);
      await hooks.afterRemoval();
    },
  };
  const disk = { readFile: async () => Buffer.from('{"sinceMs":0,"images":[]}'), writeFileAtomic: async () => {} };
  const worker = { tasks: () => tasks.map((task) => ({ task })), onTaskStarted: () => undefined };
  const deps = { storage, worker, clock, executor: {}, file: { disk, path: 'images.json' }, log: SILENT_LOGGER };
  const cleaner = new Cleaner(deps as unknown as CleanerDeps);
  await cleaner.open();
  const answer = { keepMs: BigInt(KEEP_MS), held: false };
  const leader = bindService(Cleanup, { listKept: async () => answer, reportPruned: async () => ({}) });
  const announce = (keepMs: number) =>
    cleaner.take(create(CleanupOrderSchema, { order: { case: 'keepMs', value: BigInt(keepMs) } }));
  const runFor = async (ms: number): Promise<string[]> => {
    const session = new AbortController();
    const running = cleaner.run(new LocalChannel([leader], () => undefined), session.signal).catch(() => undefined);
    await clock.advance(ms);
    session.abort(canceled('the session'));
    await running;
    return [...images.keys()];
  };
  return {
    images,
    tasks,
    hooks,
    answer,
    announce,
    pull: (pulled: StoredImage, name = pulled.names[0] ?? '') =>
      cleaner.fetching(name, async () => void images.set(pulled.id, pulled), NEVER),
    /** These two return the images that are left. */
    cleanUp: () => {
      announce(KEEP_MS);
      return runFor(5 * KEEP_MS);
    },
    prune: async (dryRun: boolean) => {
      await clock.advance(KEEP_MS);
      cleaner.take(create(CleanupOrderSchema, { order: { case: 'prune', value: { dryRun } } }));
      return runFor(1_000);
    },
  };
}

type TestNode = Awaited<ReturnType<typeof begin>>;

const TASK = create(TaskSchema, { spec: { runtime: { case: 'container', value: { image: 'web:1' } } } });

it.each<[string, (node: TestNode) => unknown, string[]]>([
  ['nothing happens', () => undefined, []],
  ['a person tags it', ({ images }) => images.set('web', image('web', ['web:1', 'mine:1'])), ['web']],
  ['a task needs it', ({ tasks }) => tasks.push(TASK), ['web']],
  ['the clean-up is turned off', ({ announce }) => announce(0), ['web']],
])('judges the next image anew if, during the removal of another, %s', async (_, happen, left) => {
  const node = await begin();
  for (const id of ['old', 'web']) await node.pull(image(id));
  node.hooks.afterRemoval = async () => happen(node);
  expect(await node.cleanUp()).toEqual(left);
});

it('keeps an image that is asked for during the removal of another', async () => {
  const { pull, hooks, prune } = await begin();
  for (const id of ['old', 'web']) await pull(image(id));
  hooks.afterRemoval = () => pull(image('web'));
  expect(await prune(false)).toEqual(['web']);
});

it('removes nothing in a dry run', async () => {
  const { pull, prune } = await begin();
  await pull(image('web'));
  expect(await prune(true)).toEqual(['web']);
  expect(await prune(false)).toEqual([]);
});

it.each([{ held: true }, { keepMs: 0n }])('removes nothing if the leader answers %o', async (more) => {
  const { pull, answer, cleanUp } = await begin();
  await pull(image('web'));
  Object.assign(answer, more);
  expect(await cleanUp()).toEqual(['web']);
});

it.each([[['web:1']], [[]]])('keeps a pulled image that was there before, with the names %j', async (names) => {
  const { images, pull, cleanUp } = await begin();
  images.set('web', image('web', names));
  await pull(image('web'));
  expect(await cleanUp()).toEqual(['web']);
});

it('keeps a pulled image if it is unknown what was there before', async () => {
  const { hooks, pull, cleanUp } = await begin();
  hooks.canList = false;
  await pull(image('web'));
  hooks.canList = true;
  expect(await cleanUp()).toEqual(['web']);
});

it("does not take a person's tag for its own when it pulls the image again", async () => {
  const { images, pull, cleanUp } = await begin();
  const tagged = image('web', ['web:1', 'mine:1']);
  await pull(image('web'));
  images.set('web', tagged);
  await pull(tagged);
  expect(await cleanUp()).toEqual(['web']);
});

it("keeps a person's builds, also without a name or with that of a deployment", async () => {
  const { images, cleanUp } = await begin();
  images.set('unnamed', image('unnamed', []));
  images.set('tagged', image('tagged', ['swarmkit.invalid/web:1', 'mine:1']));
  images.set('deployed', image('deployed', ['swarmkit.invalid/web:2']));
  expect(await cleanUp()).toEqual(['unnamed', 'tagged']);
});
