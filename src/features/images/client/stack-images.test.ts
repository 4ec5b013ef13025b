import { describe, expect, it } from 'vitest';

import {
  create,
  IMAGE_LABEL,
  imageOfSpec,
  noticeLine,
  PlatformSchema,
  ServiceSchema,
  ServiceSpecSchema,
  StackItemSchema,
  timestampFromMs,
  type ServiceSpec,
} from '../../../api/index.js';
import { sameTaskSpec } from '../../../specs/task-dirty.js';
import { type ImageFacts } from './image-choice.js';
import { plainName } from '../model/image-names.js';
import { withExactImages } from './stack-images.js';

const [OLD, NEW, FIX] = ['1', '2', '3'].map((digit) => `sha256:${digit.repeat(64)}`) as [string, string, string];
const on = (architecture: string) => [create(PlatformSchema, { os: 'linux', architecture })];
const FOUND = { answer: { kind: 'found', digest: NEW, platforms: on('arm64') } } as const;
const FAILED = { answer: { kind: 'failed', reason: 'no route to host' } } as const;

function specOf(name: string, written: string, image = written, platforms = on('').slice(1)): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name, labels: { [IMAGE_LABEL]: written } },
    task: { runtime: { case: 'container', value: { image } }, placement: { platforms } },
  });
}

const pinned = (name: string, digest: string) => specOf(name, 'm:1', `m:1@${digest}`, on('amd64'));

/** @param deployed the one changed last comes last. */
async function deploy(file: Record<string, string>, deployed: readonly ServiceSpec[], facts: Partial<ImageFacts>) {
  const given = Object.entries(file).map(([name, image]) =>
    create(StackItemSchema, { object: { case: 'service', value: specOf(name, image) } }),
  );
  const services = deployed.map((spec, at) =>
    create(ServiceSchema, { spec, meta: { updatedAt: timestampFromMs(at) } }),
  );
  const asked: string[] = [];
  const find = async ({ name }: { readonly name: string }): Promise<ImageFacts> => {
    asked.push(name);
    return { policy: 'keep', answer: { kind: 'unasked' }, ...facts };
  };
  const { items, messages } = await withExactImages(given, services, { find, command: 'swarmctl' });
  const specs = items.map(({ object }) => object.value as ServiceSpec);
  return {
    specs,
    images: specs.map(({ task }) => imageOfSpec(task)),
    said: messages.map(noticeLine).join('\n'),
    asked,
  };
}

const BOTH = { web: 'm:1', worker: 'm:1' };

it('asks once for a new name, however it is spelled, and gives all its services the digest and platforms', async () => {
  const { specs, asked, said } = await deploy({ web: 'm', worker: 'docker.io/library/m:latest' }, [], FOUND);
  const image = `m:latest@${NEW}`;
  expect(specs).toEqual([
    specOf('web', 'm', image, on('arm64')),
    specOf('worker', 'docker.io/library/m:latest', image, on('arm64')),
  ]);
  expect([asked, said]).toEqual([['m:latest'], '']);
});

it('gives a new service the digest that the stack has, and says that the tag has moved', async () => {
  const { specs, said } = await deploy(BOTH, [pinned('web', OLD)], FOUND);
  expect(specs).toEqual([pinned('web', OLD), pinned('worker', OLD)]);
  expect(said).toMatch(/^note: the tag m:1 has moved, .*set pull_policy: always/);
});

it.each<[string, readonly ServiceSpec[], Partial<ImageFacts>, string, RegExp]>([
  ['the tag has not moved', [pinned('web', NEW)], FOUND, NEW, /^$/],
  ['the registry is away', [pinned('web', OLD)], FAILED, OLD, /^$/],
  [
    'one service follows the tag',
    [pinned('web', OLD), pinned('worker', OLD)],
    { ...FOUND, policy: 'follow' },
    NEW,
    /^$/,
  ],
  ['the name is that of a build', [pinned('web', OLD)], { ...FOUND, policy: 'built' }, OLD, /^$/],
  ['the services differ', [pinned('web', OLD), pinned('worker', FIX)], FOUND, NEW, /all get the newest/],
  ['they differ, and the registry is away', [pinned('web', OLD), pinned('worker', FIX)], FAILED, FIX, /^$/],
  ['a service joins one without a digest', [specOf('web', 'm:1')], FOUND, NEW, /all get the newest/],
  ['a service was renamed', [pinned('site', OLD)], FOUND, OLD, /has moved/],
  ['a service that left the file differs', [pinned('web', NEW), pinned('gone', OLD)], FOUND, NEW, /^$/],
  ['an image was set by hand', [pinned('worker', OLD), specOf('web', 'm:1', `m:2@${FIX}`)], FOUND, OLD, /has moved/],
  ['all were set by hand', [specOf('web', 'm:1', `m:2@${FIX}`), specOf('worker', 'm:1', 'm:10')], FOUND, NEW, /^$/],
  ['the file has named a digest before', [specOf('web', `m:1@${OLD}`)], FOUND, NEW, /^$/],
])('has one digest for a name if %s', async (_what, deployed, facts, digest, remark) => {
  const { images, said } = await deploy(BOTH, deployed, facts);
  expect(images).toEqual([`m:1@${digest}`, `m:1@${digest}`]);
  expect(said).toMatch(remark);
});

it.each(['swarmkit.invalid/web:0a', 'a'.repeat(64), `m@${OLD}`])('restores %s without a registry', async (name) => {
  expect((await deploy({ web: name }, [specOf('web', name, 'fix:1')], {})).images).toEqual([name]);
});

it('leaves services that all lack a digest, and names the remedy', async () => {
  const { images, said } = await deploy({ web: 'm:1' }, [specOf('web', 'm:1')], FOUND);
  expect([images, said]).toEqual([['m:1'], expect.stringMatching(/without a digest.*pull_policy: always/)]);
});

it.each<[ImageFacts['answer'], RegExp, boolean]>([
  [{ kind: 'missing' }, /^warning: m:1 does not exist in its registry.*correct the name/, true],
  [{ kind: 'denied' }, /^warning: the registry lacks m:1 or requires a login.*swarmctl registry login$/, true],
  [FAILED.answer, /^warning: no registry gave the digest of m:1.*no route to host$/, false],
])('says what the registry has answered, and refuses nothing: %j', async (answer, warning, isRepeated) => {
  const first = await deploy({ web: 'm:1' }, [], { answer });
  expect([first.images, first.said]).toEqual([['m:1'], expect.stringMatching(warning)]);
  expect((await deploy({ web: 'm:1' }, first.specs, { answer })).said).toBe(isRepeated ? first.said : '');
});

describe('an image that only the nodes have', () => {
  const seen = (fingerprint: string, nodeId = 'm1') =>
    ({ answer: { kind: 'denied' }, local: { nodeId, fingerprint } }) as const;

  it.each<[string, Partial<ImageFacts>, boolean]>([
    ['has new content', seen('b'), true],
    ['is the same', seen('a'), false],
    ['differs on another manager', seen('b', 'm2'), false],
    ['is hidden from the user', FAILED, false],
  ])('replaces all tasks or none if it %s', async (_what, facts, isReplaced) => {
    const first = await deploy(BOTH, [specOf('web', 'm:1'), specOf('worker', 'm:1')], seen('a'));
    const { specs, said } = await deploy(BOTH, first.specs, facts);
    const differs = ({ task }: ServiceSpec) => !sameTaskSpec(task, specOf('web', 'm:1').task);
    expect([...first.specs, ...specs].map(differs)).toEqual([false, false, isReplaced, isReplaced]);
    expect(await deploy(BOTH, specs, facts)).toMatchObject({ specs, said: '' });
    expect(said).toMatch(!isReplaced ? /^$/ : /^note: the tag m:1 has moved on the manager, so web, worker get new/);
  });

  it('is still compared after a deployment by a user who cannot see it', async () => {
    const first = await deploy(BOTH, [], seen('a'));
    expect((await deploy(BOTH, first.specs, FAILED)).specs).toEqual(first.specs);
  });
});

it.each([
  ['docker.io/library/redis', 'redis:latest'],
  ['index.docker.io/acme/web:1', 'acme/web:1'],
  ['library/a/b', 'library/a/b:latest'],
  ['localhost:5000/web', 'localhost:5000/web:latest'],
  ['Not a name', 'Not a name'],
])('spells %s as %s', (given, wanted) => {
  expect(plainName(given)).toBe(wanted);
});
