import { buffer } from 'node:stream/consumers';

import { extract, pack } from 'tar-stream';
import { afterEach, beforeAll, beforeEach, expect, it } from 'vitest';

import type { ImageStore } from '../../src/agent/exec/index.js';
import { NodeRole, type Node } from '../../src/api/index.js';
import { Code, invalid, SwarmError } from '../../src/base/index.js';
import { withOnlyTag } from '../../src/features/images/manager/image-archive.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const DIGEST = `db@sha256:${'0'.repeat(64)}`;
const BUILT = 'swarmkit.invalid/shop/db:1';
const MOVE = 'data move pg --to w2';

let dialogue: ServiceDialogue;
let registry: readonly string[];
/** For each node its images, and where each has come from. */
let held: Record<'w1' | 'w2' | 'm1', Record<string, string>>;

// The first use loads a library, and virtual time would run on meanwhile.
beforeAll(() => buffer(withOnlyTag(ReadableStream.from([]), '', { wrong: invalid })).catch(() => undefined));

beforeEach(async () => {
  [dialogue, registry, held] = [new ServiceDialogue(), [], { w1: {}, w2: {}, m1: {} }];
  await dialogue.start();
});

afterEach(() => dialogue.stop());

/** Its archives carry all tags of the node, and loading sets all tags of an archive. */
function storeOf(node: keyof typeof held): Omit<ImageStore, 'present'> {
  const images = held[node];
  return {
    has: async (name) => name in images,
    pull: async (name) => {
      if (!registry.includes(name)) throw new SwarmError(Code.NOT_FOUND, 'pull access denied');
      images[name] = 'registry';
    },
    save: () => {
      const [archive, Config] = [pack(), `${'a'.repeat(64)}.json`];
      archive.entry({ name: Config }, node);
      archive.entry({ name: 'manifest.json' }, JSON.stringify([{ Config, RepoTags: Object.keys(images) }]));
      archive.finalize();
      return archive as AsyncIterable<Uint8Array>;
    },
    load: async (archive) => {
      const [entries, files] = [extract(), [] as string[]];
      entries.end(await buffer(archive));
      for await (const entry of entries) files.push(String(await buffer(entry)));
      const [origin = '', manifest = ''] = files;
      for (const tag of (JSON.parse(manifest) as [{ RepoTags: string[] }])[0].RepoTags) images[tag] = origin;
    },
  };
}

async function runOnW1(image: string, managers: readonly string[] = ['m1']): Promise<void> {
  held.w1[image] = 'own';
  await dialogue.answer('nodes w1');
  await dialogue.answer(`service create --name db --image ${image} --volume pg:/pg --label com.swarmkit.data=stay`);
  await dialogue.answer('nodes w2 m1');
  for (const node of ['w1', 'w2', 'm1'] as const) {
    Object.assign(dialogue.world.host(node).executor, { images: storeOf(node) });
  }
  await dialogue.world.store.update((tx) => {
    for (const id of managers) tx.update('node', { ...(tx.get('node', id) as Node), role: NodeRole.MANAGER });
  });
}

async function refusal(): Promise<string> {
  const answer = await dialogue.answer(MOVE);
  expect(answer).not.toContain('stopping');
  return answer.split('swarmctl: ')[1] ?? '';
}

async function moves(): Promise<void> {
  expect(await dialogue.answer(MOVE)).toContain('pg is on w2');
}

it.each(['db:1', DIGEST])('pulls %s before the tasks stop, and takes nothing from the source', async (image) => {
  await runOnW1(image);
  registry = [image];
  expect(await dialogue.answer(`${MOVE} --verbose`)).toMatch(/pulling image .* on w2.*stopping db.*pg is on w2/s);
  expect(held.w2).toEqual({ [image]: 'registry' });
});

it('takes only the one tag from a worker', async () => {
  await runOnW1('db:1');
  Object.assign(held.w1, { [BUILT]: 'own', 'web:1': 'own' });
  held.w2['web:1'] = 'registry';
  await moves();
  expect(held.w2).toEqual({ 'db:1': 'w1', 'web:1': 'registry' });
});

it('replaces no image that the target has', async () => {
  await runOnW1('db:1');
  held.w2['db:1'] = 'pushed';
  await moves();
  expect(held.w2).toEqual({ 'db:1': 'pushed' });
});

it('gives a manager no image from a worker', async () => {
  await runOnW1('db:1', ['w2']);
  expect(await refusal()).toMatch(/a manager takes no image from a worker: .*swarmctl image push db:1/);
  held.w2['db:1'] = 'pushed';
  await moves();
});

it('gives a manager the image of another manager', async () => {
  await runOnW1('db:1', ['w1', 'w2']);
  await moves();
  expect(held.w2).toEqual({ 'db:1': 'w1' });
});

it('takes an image that a deployment has built only from a manager', async () => {
  await runOnW1(BUILT);
  expect(await refusal()).toContain('no manager has it: run swarmctl stack deploy again');
  held.m1[BUILT] = 'built';
  await moves();
  expect(held.w2).toEqual({ [BUILT]: 'm1' });
});

it('refuses an image that cannot be pulled or copied, unless no task needs it', async () => {
  await runOnW1(DIGEST);
  expect(await refusal()).toContain('cannot pull it (pull access denied): pull it on w2');
  for (const command of ['service scale db=0', 'advance 5s']) await dialogue.answer(command);
  expect(await dialogue.answer(MOVE)).toMatch(/warning: w2 lacks image db@.*pg is on w2/s);
});

it('plans a drain only with a node that can get the image, and copies nothing for the plan', async () => {
  await runOnW1('db:1');
  expect(await dialogue.answer('node drain w1 --move-data --plan --to m1')).toContain('m1 lacks image db:1');
  expect(await dialogue.answer('node drain w1 --move-data --plan')).toMatch(/pg .*w2/);
  expect([held.w2, held.m1]).toEqual([{}, {}]);
  registry = ['db:1'];
  expect(await dialogue.answer('node drain w1 --move-data --yes --to m1')).toContain('moved to m1');
});

it('does not advise to repeat a drain whose move was refused', async () => {
  await runOnW1('db:1');
  Object.assign(dialogue.world.host('w2').executor, { images: { ...storeOf('w2'), has: async () => false } });
  const output = await dialogue.answer('node drain w1 --move-data --yes');
  expect(output).toMatch(/by another id[^]*choose other nodes with --to/);
  expect(output).not.toContain('repeat this command');
});
