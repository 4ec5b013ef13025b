import { beforeEach, describe, expect, it } from 'vitest';
import {
  create,
  imageOfSpec,
  Images,
  NodeSchema,
  OfferedNode_Answer,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import { Code, SECOND_MS, sleep, SwarmError } from '../../../base/index.js';
import { TestWorld, workerNode } from '../../../cli/swarmctl/world.test-helper.js';
import { type ImageInspect } from '../../../platform/docker-client/index.js';
import { bindService } from '../../../rpc/index.js';
import { abilityLabels, CONTAINERS_ABILITY, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { by } from '../../../store/index.js';
import type { ImageSource } from '../../images/client/image-source.js';
import { KEPT_IMAGE_HEADER } from '../../images/model/image-names.js';
import { localImagesOf, runImagesOf, withBuildersFirst } from '../model/builds.js';
import { emptyEntry } from '../model/project-disk.js';
import type { Named, ProjectService } from '../model/project.js';
import { contentTag } from './content-name.js';
import type { RunOptions } from './docker-command.js';

const [OLD, NEW] = ['1', '2'].map((digit) => `sha256:${digit.repeat(64)}`) as [string, string];

let world: TestWorld;
let services: Named<ProjectService>;
/** The engine's images by name, and the registry's digests or errors. */
let images: Map<string, ImageInspect>;
let registry: Map<string, string | Code>;
/** For each look-up in the registry: the image that the stack keeps anyway, or `needed`. */
let lookUps: string[];
/** An image that the engine fails to inspect. */
let unreadable: string;
/** What the next build yields, and what a build of only its `FROM` does. */
let result: ImageInspect;
let base: ImageInspect;
let baseSteps: string;
/** The one file of the context /app. */
let source: string;
let duringBuild: () => void;
let isPushDenied: boolean;
/** Whether the docker command finds images that the swarm may not see. */
let hasOwnLogin: boolean;
let variables: Named<string>;
let files: readonly string[];
let calls: (RunOptions & { readonly line: string })[];
let answers: Named<OfferedNode_Answer>;

function imageOf(layer: string, compose = '2.40.3', Architecture = 'amd64'): ImageInspect {
  const names = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'web' };
  const Config = { Labels: compose === '2.38.2' ? {} : { ...names, 'com.docker.compose.version': compose } };
  return { Id: `${layer}-${compose}-${Architecture}`, Architecture, Config, RootFS: { Layers: [layer] } };
}

const deploy = (flags = '--yes --detach') => world.run(`stack deploy shop --verbose ${flags}`);
const deployedImage = () => imageOfSpec(world.service().spec?.task);
const count = (word: string) => calls.filter(({ line }) => line.split(' ').includes(word)).length;

async function putNode(id: string, architecture: string, isStock = false): Promise<void> {
  const node = workerNode(id, `host-${id}`);
  const engine = { labels: isStock ? {} : abilityLabels([PROTOCOL_LEVEL, CONTAINERS_ABILITY]) };
  const description = { hostname: `host-${id}`, platform: { os: 'linux', architecture }, engine };
  await world.put('node', { ...node, description: create(NodeSchema, { description }).description });
}

/** Does what Compose and the docker command would. Another deployment builds the usual names right afterwards. */
function docker([command = '', ...args]: readonly string[], input: string | undefined, temporary: string): string {
  const [first = '', second = ''] = args;
  if (command === 'buildx') images.set(args.find((word) => word.startsWith('--tag='))?.slice(6) ?? '', base);
  if (command === 'compose' && args.includes('build')) {
    duringBuild();
    const override = JSON.parse(temporary) as { services: Named<{ image: string; build: { tags: string[] } }> };
    for (const { image, build } of Object.values(override.services)) {
      images.set(image, result).set(build.tags[0] ?? '', imageOf('foreign'));
    }
  }
  if (command === 'tag') images.set(second, [...images.values()].find(({ Id }) => Id === first) as ImageInspect);
  if (command === 'rmi') for (const name of args) images.delete(name);
  if (command === 'push') registry.set(first, OLD);
  if (args.includes('--services')) return Object.keys(services).join('\n');
  if (!args.includes('config')) return command === 'context' ? 'unix:///run/docker.sock' : 'dev';
  const secrets = { key: { name: 'shop_key', content: 'x' } };
  return JSON.stringify({
    name: 'shop',
    secrets,
    services: input === undefined ? services : { s: { environment: variables } },
  });
}

function engineAnswer(path: string): unknown {
  if (path === '/info') return { Architecture: 'x86_64', Swarm: { NodeID: 'n1', Cluster: { ID: 'cluster1' } } };
  const [, kind, name = ''] = /^\/(images|distribution)\/(.+)\/json$/.exec(decodeURIComponent(path)) ?? [];
  if (kind === undefined) return [];
  if (kind === 'images' && name === unreadable) throw new SwarmError(Code.INTERNAL, 'the engine has failed');
  const found = (kind === 'images' ? images.get(name) : registry.get(name)) ?? Code.NOT_FOUND;
  if (typeof found === 'number') throw new SwarmError(found, 'the words do not count');
  const Platforms = ['amd64', 'arm', 'arm', 'unknown'].map((one) => ({
    architecture: one,
    os: one === 'unknown' ? one : 'linux',
  }));
  return typeof found === 'string' ? { Descriptor: { digest: found }, Platforms } : found;
}

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await putNode('n1', 'x86_64');
  [services, result, variables, files, calls] = [{ web: { build: {} } }, imageOf('own'), {}, [], []];
  [images, registry, answers] = [new Map(), new Map(), { n1: OfferedNode_Answer.HAS_IMAGE }];
  lookUps = [];
  isPushDenied = false;
  unreadable = '';
  hasOwnLogin = false;
  base = imageOf('base');
  baseSteps = '#4 [1/1] FROM base\n';
  source = 'one';
  duringBuild = () => undefined;
  let temporary = '';
  world.openDocker = async () => ({
    run: async (args, options) => {
      calls.push({ ...options, line: args.join(' ') });
      if (args[1] === 'imagetools') return { code: hasOwnLogin ? 0 : 1, out: '', err: '' };
      if (args[0] === 'push' && isPushDenied) return { code: 1, out: '', err: '' };
      return {
        code: 0,
        out: docker(args, options.input, temporary),
        err: args[0] === 'buildx' ? baseSteps : '',
      };
    },
    temporaryFile: (text) => {
      temporary = String(text);
      return '/lent';
    },
    exists: (path) => files.includes(path),
    treeAt: (path) => {
      const file = { ...emptyEntry('main', 'file'), size: source.length, read: () => Buffer.from(source) };
      const keys = files.includes('/app/restic.env') ? [emptyEntry('restic.env', 'file')] : [];
      return path === '/app' ? [emptyEntry('', 'folder'), file, ...keys] : [];
    },
    trackedIn: () => undefined,
    ignoredIn: () => new Set(),
    deletedIn: () => new Set(),
    filesAt: () => undefined,
    reach: () => expect.unreachable(),
    makeDirectory: () => undefined,
    [Symbol.dispose]: () => undefined,
  });
  world.openEngine = () => ({
    json: async <T>({ path, headers }: Parameters<ImageSource['json']>[0]) => {
      if (path.startsWith('/distribution')) lookUps.push(headers?.[KEPT_IMAGE_HEADER] ?? 'needed');
      return engineAnswer(path) as T;
    },
    stream: () => ReadableStream.from([]),
    [Symbol.dispose]: () => undefined,
  });
  const offerImage = async () => ({
    nodes: Object.entries(answers).map(([nodeId, answer]) => ({ nodeId, answer, error: 'no space left' })),
  });
  world.extraServices = [bindService(Images, { offerImage })];
});

describe('a build', () => {
  it('is deployed although another has taken its name, and leaves no name of its run', async () => {
    expect(await deploy()).toMatchObject({ code: 0 });
    expect(Object.fromEntries(images)).toEqual({ 'shop-web': imageOf('foreign'), [deployedImage()]: result });
  });

  it('gives the names of its run to bases too, but not to a service that only shares a build', () => {
    const api = { build: { additional_contexts: { first: 'service:base' } } };
    const all = { web: { build: {} }, base: { build: {} }, sharer: { build: {} }, api, db: { image: 'db' } };
    expect([...runImagesOf({ name: 'shop', services: all }, 'run').keys()]).toEqual(['web', 'base', 'api']);
  });

  it.each<[string, Named<string>, string | undefined]>([
    ['', {}, '/home/compose.yml\n/home/compose.override.yaml\n/lent'],
    ['', { COMPOSE_FILE: 'a.yml:b.yml' }, 'a.yml\nb.yml\n/lent'],
    ['', { COMPOSE_FILE: 'a:1.yml,b.yml', COMPOSE_PATH_SEPARATOR: ',' }, 'a:1.yml\nb.yml\n/lent'],
    ['--file a.yml', { COMPOSE_FILE: 'b.yml' }, undefined],
  ])('reads the files of the project first: "%s" with %j', async (flags, given, wanted) => {
    [variables, files] = [given, ['/home/compose.yml', '/home/docker-compose.yml', '/home/compose.override.yaml']];
    files = [...files, '/home/.env'];
    world.terminal.files.set(
      '/home/.env',
      Object.entries(given)
        .map((entry) => `${entry.join('=')}\n`)
        .join(''),
    );
    await deploy(`--yes --detach ${flags}`);
    const build = calls.find(({ line }) => line.includes(' build '));
    expect(build?.variables?.['COMPOSE_FILE']).toBe(wanted);
    expect(build?.line.includes('--file=a.yml --file=/lent build')).toBe(wanted === undefined);
  });

  it.each([undefined, 'hub.example/web'])(
    'keeps its name and image under another Compose (image: %s)',
    async (image) => {
      services = { web: { build: {}, ...(image && { image }) } };
      await deploy('--yes --detach --push');
      const first = result;
      const name = deployedImage();
      result = imageOf('own', '5.5.1');
      expect((await deploy('--yes --detach --replace-running --push')).out).toContain('shop_web: stays');
      expect([deployedImage(), images.get(name.split('@')[0] ?? '')]).toEqual([name, first]);
      expect([name.endsWith(OLD), count('push')]).toEqual(image === undefined ? [false, 0] : [true, 1]);
    },
  );

  it('of several platforms has a tag that covers each, but not the version of Compose', () => {
    const tagOf = (layer: string, compose: string) =>
      contentTag({ image: imageOf('a', compose), parts: [imageOf('a', compose), imageOf(layer, compose, 'arm64')] });
    expect(tagOf('b', '2')).toBe(tagOf('b', '5'));
    expect(tagOf('b', '2')).not.toBe(tagOf('c', '2'));
  });
});

describe('the programs of a changed deployment', () => {
  /** Lets each program take one second of virtual time, and returns those that start together. */
  async function stepsFor(dockerfile_inline: string): Promise<readonly (readonly string[])[]> {
    services = { web: { build: { context: '/app', dockerfile_inline } } };
    await deploy();
    [source, result] = ['two', imageOf('changed')];
    const docker = await world.openDocker();
    const starts: { readonly atMs: number; readonly name: string }[] = [];
    const run: typeof docker.run = async (args, options, signal) => {
      const words = args.filter((word) => !word.startsWith('-'));
      const name = words.slice(0, words[0] === 'compose' ? 2 : 1).join(' ') || args.join(' ');
      starts.push({ atMs: world.clock.nowMs(), name });
      await sleep(world.clock, SECOND_MS, signal);
      return docker.run(args, options, signal);
    };
    world.openDocker = async () => ({ ...docker, run });
    expect(await world.runInTime('stack deploy shop --yes --detach --replace-running --prune')).toMatchObject({
      code: 0,
    });
    return [...Map.groupBy(starts, ({ atMs }) => atMs).values()].map((step) => step.map(({ name }) => name).sort());
  }

  it('are nine, in five steps', async () => {
    expect(await stepsFor('FROM base\nCOPY . /')).toEqual([
      ['--version', 'context'],
      ['compose config', 'compose config', 'compose config'],
      ['buildx', 'compose build'],
      ['tag'],
      ['rmi'],
    ]);
  });

  it('identify a base image before the build if the result will not show it', async () => {
    const steps = await stepsFor('FROM base\nCOPY . /\nFROM scratch\nCOPY --from=0 / /');
    expect(steps.slice(2, 4)).toEqual([['buildx'], ['compose build']]);
  });
});

describe("a build beside the backups' keys", () => {
  const refused = { code: 1, err: expect.stringContaining('add the line restic.env at the end of /app/.dockerignore') };
  const copying = (path: string) => ({ build: { context: '/app', dockerfile_inline: `FROM base\nCOPY ${path} /` } });
  beforeEach(() => void (files = ['/app/restic.env']));

  it.each(['--yes', '--plan'])('is refused before it starts, with %s', async (flags) => {
    services = { web: copying('.') };
    expect([await deploy(flags), count('build')]).toMatchObject([refused, 0]);
  });

  it('is refused for a one-off command of a service that is not deployed', async () => {
    services = { web: { image: 'web' } };
    await deploy();
    services = { ...services, tool: copying('.') };
    expect([await world.run('stack run shop tool true'), count('build')]).toMatchObject([refused, 0]);
  });

  it('does not hold up other services', async () => {
    services = { web: { image: 'web' }, tool: copying('.') };
    expect(await deploy('web --yes --detach')).toMatchObject({ code: 0 });
  });

  it('may leave them unread, unless its base image has ONBUILD', async () => {
    services = { web: copying('main') };
    expect(await deploy()).toMatchObject({ code: 0 });
    baseSteps += '#5 [2/2] ONBUILD COPY . /\n';
    expect(await deploy('--yes --detach --replace-running')).toMatchObject(refused);
  });
});

describe('a build without a cache', () => {
  const build = { context: '/app', dockerfile_inline: 'FROM base\nCOPY . /' };
  beforeEach(() => {
    services = { web: { build } };
    result = { ...result, RootFS: { Layers: ['base', 'own'] } };
  });

  /** Each build yields other layers. Returns whether the service has got that image. */
  async function isReplaced(flags = '', compose?: string): Promise<boolean> {
    const before = deployedImage();
    result = {
      ...imageOf(`build ${calls.length}`, compose),
      RootFS: { Layers: [...(base.RootFS?.Layers ?? []), `build ${calls.length}`] },
    };
    expect(await deploy(`--yes --detach --replace-running ${flags}`.trim())).toMatchObject({ code: 0 });
    return deployedImage() !== before;
  }

  it('keeps the deployed image and the whole spec, unless it is forced', async () => {
    await deploy();
    const { spec } = world.service();
    expect(await isReplaced()).toBe(false);
    expect(world.service().spec).toEqual(spec);
    expect((await deploy('--plan')).out).toContain('shop_web: stays');
    expect([await isReplaced('--no-cache'), await isReplaced()]).toEqual([true, false]);
  });

  it('keeps the deployed image under each version of Compose', async () => {
    await deploy();
    for (const compose of ['2.38.2', '5.5.1', '2.38.2']) expect(await isReplaced('', compose)).toBe(false);
  });

  it('lets each service of a shared build keep its image after only one was forced', async () => {
    services = { api: { build }, web: { build } };
    const all = () => world.store.view((tx) => tx.find('service', by.all())).map(({ spec }) => imageOfSpec(spec?.task));
    await deploy();
    await isReplaced('web --no-cache');
    const forced = all();
    expect(new Set(forced).size).toBe(2);
    await isReplaced();
    expect(all()).toEqual(forced);
  });

  it('says why it replaces the tasks if its inputs are unknown, and nothing if it keeps them', async () => {
    services = { web: { build: { ...build, dockerfile_inline: 'FROM base\nADD https://example.org/x /' } } };
    const note = 'replaces the tasks of web, because an ADD may download';
    expect((await deploy()).err).toContain(note);
    expect((await deploy('--yes --detach --replace-running')).err).not.toContain(note);
  });

  it('is refused with a list of ignored files that Docker cannot read', async () => {
    files = ['/app/.dockerignore'];
    world.terminal.files.set('/app/.dockerignore', Buffer.from('\ufeff.env\r\n', 'utf16le'));
    expect(await deploy()).toMatchObject({ code: 1, err: expect.stringContaining('save it as UTF-8') });
    expect(count('build')).toBe(0);
  });

  it.each<[string, () => unknown]>([
    ['a file has changed', () => (source = 'two')],
    ['the base image has', () => (base = imageOf('newer'))],
    ['an argument has', () => (services = { web: { build: { ...build, args: { A: '1' } } } })],
    ['a file is edited during the build', () => (duringBuild = () => void (source = 'edited'))],
    ['the manager has lost the image', () => images.clear()],
  ])('is deployed if %s', async (_what, change) => {
    await deploy();
    change();
    expect(await isReplaced()).toBe(true);
  });

  /** What the plan of a deployment says about the image of `web`. */
  async function plannedImage(flags = ''): Promise<string | undefined> {
    const own = `build ${calls.length}`;
    result = { ...imageOf(own), RootFS: { Layers: [...(base.RootFS?.Layers ?? []), own] } };
    const { out } = await world.run(`stack deploy shop --yes --detach --replace-running ${flags}`.trim());
    return /new image.*/.exec(out.replaceAll(/\n {3,}/g, ' '))?.[0];
  }

  const buildWith = (keys: object) => () => (services = { web: { build: { ...build, ...keys } } });

  it.each<[string, () => unknown]>([
    ['its files have changed', () => (source = 'two')],
    ['its base image has changed', () => (base = imageOf('newer'))],
    ['its base image has changed, its files have changed', () => ([base, source] = [imageOf('newer'), 'two'])],
    ['its Dockerfile has changed', buildWith({ dockerfile_inline: `${build.dockerfile_inline}\nRUN true` })],
    ['its build arguments have changed', buildWith({ args: { A: '1' } })],
    ['its build settings have changed', buildWith({ network: 'none' })],
    ['the inputs of its build are unknown', buildWith({ secrets: ['key'] })],
    ['the deployed one is lost', () => images.clear()],
  ])('has a plan that says that %s', async (reason, change) => {
    await deploy();
    change();
    expect(await plannedImage()).toBe(`new image (${reason})`);
  });

  it('has a plan that names --no-cache, also with --verbose and --json, and no reason for an image that stays', async () => {
    expect(await plannedImage()).toBeUndefined();
    expect(await plannedImage('--no-cache')).toBe('new image (--no-cache)');
    result = { ...result, Id: 'other', RootFS: { Layers: ['base', 'other'] } };
    expect((await deploy('--yes --detach --replace-running --no-cache')).out).toContain('the image is new: --no-cache');
    [source, result] = ['two', { ...result, Id: 'third', RootFS: { Layers: ['base', 'third'] } }];
    expect((await deploy('--yes --detach --replace-running --json')).out).toMatch(/"imageCauses": \[\s*"files"\s*\]/);
    services = { web: { build, environment: { A: '1' } } };
    expect((await deploy('--yes --detach --replace-running --json')).out).not.toContain('imageCauses');
  });

  it('changes nothing in a service without a record of the parts, and knows the reasons from its next image on', async () => {
    await deploy();
    await world.run('service update shop_web --label-rm com.docker.stack.image.input-parts --detach');
    const { spec } = world.service();
    expect(await isReplaced()).toBe(false);
    expect(world.service().spec).toEqual(spec);
    source = 'two';
    expect(await plannedImage()).toBe('new image (the inputs of the deployed one are unknown)');
    source = 'three';
    expect(await plannedImage()).toBe('new image (its files have changed)');
  });

  it('records no hash that tells anything about its arguments alone', async () => {
    const partsWith = async (password: string, file: string): Promise<readonly string[]> => {
      buildWith({ args: { PASSWORD: password } })();
      source = file;
      await plannedImage();
      return world.service().spec?.annotations?.labels['com.docker.stack.image.input-parts']?.split(',') ?? [];
    };
    const first = await partsWith('one', 'a');
    const otherFile = await partsWith('one', 'b');
    const otherPassword = await partsWith('two', 'a');
    const followingPassword = first.filter((part) => !otherPassword.includes(part));
    expect(followingPassword).toHaveLength(1);
    expect(otherFile).not.toContain(followingPassword[0]);
  });

  it('is deployed if the last build has used another base image than the one that was identified beside it', async () => {
    result = { ...result, RootFS: { Layers: ['older base', 'own'] } };
    await deploy();
    expect(await isReplaced()).toBe(true);
    expect(await isReplaced()).toBe(false);
  });

  it.each<[string, object]>([
    ['it has a secret', { web: { build: { ...build, secrets: ['key'] } } }],
    ['a context is remote', { web: { build: { ...build, additional_contexts: { a: 'https://example.org/a.git' } } } }],
    ['the project builds its base', { web: { build }, first: { build: {}, image: 'base' } }],
  ])('is always deployed if %s', async (_what, given) => {
    services = given as Named<ProjectService>;
    await deploy();
    const image = () => imageOfSpec(world.store.view((tx) => tx.find('service', by.name('shop_web')))[0]?.spec?.task);
    const before = image();
    result = imageOf('other');
    await deploy('--yes --detach --replace-running');
    expect(image()).not.toBe(before);
  });

  it('keeps an image that only its registry has, and pushes nothing', async () => {
    services = { web: { build, image: 'hub.example/web' } };
    await deploy('--yes --detach --push');
    images.clear();
    expect([await isReplaced('--push'), count('push')]).toEqual([false, 1]);
    images.clear();
    registry.clear();
    expect(await isReplaced('--push')).toBe(true);
  });

  it('changes nothing in a service that has no record of its inputs', async () => {
    await deploy();
    await world.run('service update shop_web --label-rm com.docker.stack.image.inputs --detach');
    expect((await deploy('--yes --detach --replace-running')).out).toContain('shop_web: stays');
    expect(await isReplaced()).toBe(true);
  });
});

it('names a shared build after the service that takes requests, unless the stack has another name for it', () => {
  const all = { mailer: { build: {} }, web: { build: {}, labels: { 'com.swarmkit.host': 'shop.test' } } };
  const repositoryWith = (deployed: Named<string>) =>
    localImagesOf(withBuildersFirst({ name: 'shop', services: all }, ({ name }) => deployed[name] ?? ''))[0]
      ?.repository;
  const [ofMailer, ofWeb] = ['mailer', 'web'].map((name) => `swarmkit.invalid/shop-${name}`);
  expect(repositoryWith({})).toBe(ofWeb);
  expect(repositoryWith({ mailer: `${ofWeb}:1` })).toBe(ofWeb);
  expect(repositoryWith({ web: `${ofMailer}:1` })).toBe(ofMailer);
  expect(repositoryWith({ mailer: `${ofMailer}:1`, web: `${ofMailer}:1` })).toBe(ofMailer);
});

describe('a build beside the name of a registry', () => {
  const IMAGE = 'hub.example:5000/vendor/app:1';
  const COPY = /^swarmkit.invalid\/hub.example.5000\/vendor\/app:\w{12}$/;
  const again = (flags = '') => deploy(`--yes --detach --replace-running ${flags}`.trim());
  const having = (keys: ProjectService) => void (services = { web: { build: {}, image: IMAGE, ...keys } });
  beforeEach(() => having({}));

  it.each<[string, string | Code, ProjectService]>([
    ['has the image', NEW, {}],
    ['lacks the tag', Code.NOT_FOUND, {}],
    ['limits its requests', Code.RESOURCE_EXHAUSTED, {}],
    ['fails', Code.UNKNOWN, {}],
    ['wants a login', Code.UNAUTHENTICATED, {}],
    ['has the image, and Compose always builds', NEW, { pull_policy: 'build' }],
    ['lacks an image that Compose would pull', Code.NOT_FOUND, { pull_policy: 'always' }],
    ['is Docker Hub, and lacks the repository', Code.PERMISSION_DENIED, { image: 'docker.io/me/app' }],
  ])('is copied and not pushed if the registry %s', async (_what, answer, keys) => {
    for (const name of [IMAGE, 'me/app:latest']) registry.set(name, answer);
    having(keys);
    expect(await deploy()).toMatchObject({ code: 0 });
    expect([deployedImage(), count('push')]).toEqual([expect.stringMatching(/^swarmkit.invalid\//), 0]);
  });

  it('is pushed with --push, which the plan says, and takes the flags of a build', async () => {
    expect((await deploy('--plan --push')).err).toContain('note: the deployment pushes hub.example:5000/vendor/app\n');
    expect((await deploy('--yes --detach --push --pull --no-cache')).err).toMatch(/pushes \S+app:\w{12}\nsending/);
    expect(calls.map(({ line }) => line)).toContainEqual(expect.stringMatching(/ build --pull --no-cache -- web$/));
    expect(deployedImage()).toMatch(/^hub.example:5000\/vendor\/app:\w{12}@/);
    expect((await again('--push')).err).not.toContain('pushes');
  });

  it('is not pushed again because the service runs a pushed image', async () => {
    await again('--push');
    result = imageOf('changed');
    await again();
    expect([deployedImage(), count('push')]).toEqual([expect.stringMatching(COPY), 1]);
  });

  it('is not pushed to Docker Hub, even with --push, unless its name says so', async () => {
    having({ image: 'me/app' });
    expect((await again('--push')).err).toContain("it names no registry's host");
    expect(count('push')).toBe(0);
  });

  it('changes nothing if the push fails', async () => {
    isPushDenied = true;
    expect(await again('--push')).toMatchObject({ code: 1, err: expect.stringContaining('no service was changed') });
  });

  it.each<[string, boolean, ProjectService]>([
    ['cannot reach stock Docker on host-n2', true, {}],
    ['runs on only one of aarch64, x86_64', false, { build: { platforms: ['linux/amd64', 'linux/arm64'] } }],
  ])('is refused without --push if a copy %s', async (gap, isStock, keys) => {
    await putNode('n2', 'aarch64', isStock);
    having(keys);
    expect(await again()).toMatchObject({ code: 1, err: expect.stringContaining(`${gap}: add --push to publish`) });
    expect([count('build'), count('push')]).toEqual([0, 0]);
    expect(await again('--push')).toMatchObject({ code: 0 });
  });

  it('is copied beside a stock node if it may not run there, or runs a copy already', async () => {
    await putNode('n2', 'x86_64', true);
    having({ deploy: { placement: { constraints: ['node.id!=n2'] } } });
    expect(await again()).toMatchObject({ code: 0 });
    having({});
    expect(await again()).toMatchObject({ code: 0 });
  });

  it('is pulled, and not built, if pull_policy allows that and the registry has the image', async () => {
    registry.set(IMAGE, NEW);
    having({ pull_policy: 'missing' });
    await deploy();
    expect([deployedImage(), count('build')]).toEqual([`${IMAGE}@${NEW}`, 0]);
  });

  it("is pulled if only this machine's login finds the image, and the services get that login", async () => {
    registry.set(IMAGE, Code.UNAUTHENTICATED);
    hasOwnLogin = true;
    having({ pull_policy: 'missing' });
    await again('--with-registry-auth');
    expect([deployedImage(), count('build')]).toEqual([IMAGE, 0]);
  });

  it('is not built in place of an image about which the registry gave no answer, unless it runs a build', async () => {
    registry.set(IMAGE, Code.RESOURCE_EXHAUSTED);
    having({ pull_policy: 'missing' });
    expect(await again()).toMatchObject({ code: 1, err: expect.stringContaining('or set pull_policy: build') });
    having({ pull_policy: 'build' });
    await again();
    having({ pull_policy: 'missing' });
    expect((await again()).out).toContain('shop_web: stays');
  });
});

describe('an image for another processor', () => {
  beforeEach(() => void (result = imageOf('own', '2', 'arm64')));
  const constraints = () => world.service().spec?.task?.placement?.constraints;

  it.each<[ProjectService, Named<string>, string]>([
    [
      { build: {} },
      { DOCKER_DEFAULT_PLATFORM: 'linux/arm64' },
      'built with DOCKER_DEFAULT_PLATFORM=linux/arm64, so unset',
    ],
    [{ build: {}, image: 'hub.example/web', platform: 'linux/arm64' }, {}, 'name their platform'],
    [{ image: 'mine', pull_policy: 'never' }, {}, 'build or pull the image for their platform'],
  ])('is refused before anything is sent if no node fits: %j', async (web, given, remedy) => {
    [services, variables] = [{ web }, given];
    Object.assign(world.environment, given);
    images.set('mine', result);
    const { code, err } = await deploy();
    expect(err).toContain('services.web: its image is for arm64, and the nodes are x86_64: ');
    expect([code, err.includes(remedy), err.includes('sending')]).toEqual([1, true, false]);
  });

  it('runs on the nodes that fit, and a plan keeps it there', async () => {
    await putNode('n2', 'aarch64');
    expect(await deploy()).toMatchObject({ code: 0 });
    expect(constraints()).toContain('node.platform.arch==aarch64');
    expect((await deploy('--plan')).out).toContain('shop_web: stays');
  });

  it.each([
    [TaskState.RUNNING, 0],
    [TaskState.FAILED, 1],
  ])('stays on a node only if that emulates the processor (state of the task: %s)', async (state, code) => {
    const flags = '--label com.docker.stack.namespace=shop --constraint node.platform.arch==x86_64 --detach';
    await world.run(`service create --name shop_web --image swarmkit.invalid/shop-web:1 ${flags}`);
    images.set('swarmkit.invalid/shop-web:1', imageOf('earlier', '2', 'arm64'));
    const { id, spec } = world.service();
    const task = { id: 't', serviceId: id, slot: 1n, nodeId: 'n1', spec: spec?.task, desiredState: TaskState.RUNNING };
    await world.put('task', create(TaskSchema, { ...task, status: { state } }));
    expect(await deploy()).toMatchObject({ code });
    expect(constraints()).toContain('node.platform.arch==x86_64');
  });
});

it.each([
  ['gets a task and refuses it', 'n2', OfferedNode_Answer.REFUSED, 1, 'host-n2 would run'],
  ['gets no task and refuses it', 'n1', OfferedNode_Answer.REFUSED, 0, 'warning: not every node has'],
  ['does not answer', 'n2', OfferedNode_Answer.NONE, 0, 'warning: not every node has'],
])('tells when an image is sent to a node that %s', async (_what, home, n2, code, text) => {
  await putNode('n2', 'x86_64');
  services = { web: { build: {}, deploy: { placement: { constraints: [`node.id==${home}`] } } } };
  answers = { ...answers, n2 };
  expect(await deploy()).toMatchObject({ code, err: expect.stringContaining(text) });
  expect(world.store.view((tx) => tx.find('service', { kind: 'all' }))).toHaveLength(1 - code);
});

describe('an image of a registry', () => {
  const allImages = () =>
    world.store.view((tx) => tx.find('service', { kind: 'all' })).map(({ spec }) => imageOfSpec(spec?.task));

  it('moves in all services if one follows its tag, which the plan shows', async () => {
    services = { web: { image: 'm' }, worker: { image: 'm:latest' } };
    registry.set('m:latest', OLD);
    await deploy();
    const platforms = world.service().spec?.task?.placement?.platforms;
    expect(platforms?.map(({ architecture }) => architecture)).toEqual(['amd64', '']);
    registry.set('m:latest', NEW);
    expect((await deploy('--plan')).err).toContain('the tag m:latest has moved');
    services = { ...services, worker: { image: 'm:latest', pull_policy: 'always' } };
    expect((await deploy('--plan')).out).toContain('shop_web: changes');
    await deploy('--yes --detach --replace-running');
    expect(allImages()).toEqual([`m:latest@${NEW}`, `m:latest@${NEW}`]);
  });

  it.each([
    ['lets the manager repeat an answer for a tag that the stack keeps', { image: 'm:1' }, [`m:1@${OLD}`]],
    ['is looked up anew if it is followed', { image: 'm:1', pull_policy: 'always' }, ['needed']],
    ['is not looked up again if the file has its digest', { image: `m:1@${OLD}` }, []],
  ])('%s', async (_what, web, expected) => {
    services = { web };
    registry.set(web.image, OLD);
    await deploy();
    expect(lookUps.splice(0)).toEqual(['needed']);
    expect(await deploy('--plan')).toMatchObject({ code: 0, out: expect.not.stringContaining('shop_web: changes') });
    expect(lookUps).toEqual(expected);
  });

  it('is followed with the login of the docker command if the swarm has none', async () => {
    services = { web: { image: 'm', pull_policy: 'always' } };
    registry.set('m:latest', Code.UNAUTHENTICATED);
    images.set('m:latest', { Id: 'm', RepoDigests: [`other@${OLD}`, `m@${NEW}`] });
    await deploy();
    expect([deployedImage(), count('pull') > 0]).toEqual([`m:latest@${NEW}`, true]);
  });

  it.each([
    [Code.NOT_FOUND, 'm:typo does not exist in its registry'],
    [Code.PERMISSION_DENIED, 'the registry lacks m:typo or requires a login'],
    [Code.UNKNOWN, 'no registry gave the digest of m:typo'],
  ])("is reported by the engine's status %s, and still deployed", async (status, text) => {
    services = { web: { image: 'm:typo' } };
    registry.set('m:typo', status);
    expect(await deploy()).toMatchObject({ code: 0, err: expect.stringContaining(`warning: ${text}`) });
  });
});

it.each([
  ['volumes', 'mine'],
  ['content', 'mine:latest'],
])("does not deploy an image whose %s the manager's engine has failed to show", async (_what, name) => {
  services = { web: { image: 'mine' } };
  images.set('mine:latest', result);
  await deploy();
  unreadable = name;
  expect(await deploy('--yes --detach --replace-running')).toMatchObject({
    code: 1,
    err: expect.stringContaining('the engine has failed'),
  });
});

it('keeps the engine and the lent files until the stack is sent', async () => {
  const events: string[] = [];
  const command = await world.openDocker();
  world.openDocker = async () => ({ ...command, [Symbol.dispose]: () => void events.push('closed') });
  services = { web: { image: 'x', secrets: [{ source: 'key' }] } };
  world.terminal.readFile = async () => {
    events.push('read');
    return Uint8Array.of(1);
  };
  await deploy();
  expect(events).toEqual(['read', 'closed']);
});

it('copies an image for all services with its name if one has pull_policy: never', async () => {
  services = { web: { image: 'mine' }, worker: { image: 'mine:latest', pull_policy: 'never' } };
  images.set('mine', result);
  expect((await deploy('--print')).out.match(/swarmkit.invalid\/mine:/g)).toHaveLength(2);
});
