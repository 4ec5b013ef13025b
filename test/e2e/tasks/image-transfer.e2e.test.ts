import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

import { pack } from 'tar-stream';
import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL, type Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const ENGINES = { classic: {}, containerd: { imageStore: 'containerd' }, machine: { engine: 'machine' } } as const;
type Name = keyof typeof ENGINES;
const NAMES = Object.keys(ENGINES) as Name[];

const ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch;

const PASSWORD = 'open-sesame';

interface Status {
  readonly State: string;
  readonly Err?: string;
}

requires({ root: true, dockerd: true, netns: true, cli: true, newestEngine: true })('an image', () => {
  const lab = useLab([...NO_FIREWALL, '--bridge=none']);
  const cli = installedClis()[0]?.path ?? '';
  const engines = {} as Record<Name, Dockerd>;
  let manager: Swarmd;

  beforeAll(async () => {
    const [first, ...workers] = await Promise.all(NAMES.map(startNode));
    manager = first as Swarmd;
    const flags = await lab.initFlags();
    const docker = lab.cli(cli, manager);
    await docker.ok(['swarm', 'init', ...flags]);
    const token = await docker.ok(words('swarm join-token --quiet worker'));
    for (const worker of workers)
      await lab.cli(cli, worker).ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
    await load('classic', 'base:1', ['base', 'repeated']);
    await waitFor('all nodes to take images', async () => (await push('classic', 'base:1')).length === NAMES.length);
  });

  async function startNode(name: Name): Promise<Swarmd> {
    engines[name] = await lab.dockerd(name, ENGINES[name]);
    const node = lab.swarmd(name, {
      executor: 'docker',
      args: ['--engine-addr', `unix://${engines[name].socketPath}`],
    });
    await node.start();
    return node;
  }

  async function load(at: Name, tag: string, layers: readonly string[], command = 'first'): Promise<void> {
    const body = await imageArchive(tag, layers, command);
    expect((await engines[at].engine.request('POST', '/images/load', { body })).text).toContain('Loaded image');
  }

  async function push(from: Name | Dockerd, image: string, to: readonly Name[] = []): Promise<readonly string[]> {
    const { socketPath } = typeof from === 'string' ? engines[from] : from;
    const args = words(`--socket ${manager.controlSocket} image push ${image} --engine unix://${socketPath}`);
    const { code, stdout, stderr } = await runCommand(`${REPOSITORY}/bin/swarmctl`, [
      ...args,
      ...to.flatMap((name) => ['--node', name]),
    ]);
    if (code !== 0) throw new Error(`the push failed: ${stdout}${stderr}`);
    return stdout.trim().split('\n').sort();
  }

  function inspect(at: Name, image: string): Promise<{ Id: string; Config: { Cmd: string[] } }> {
    return engines[at].engine.json('GET', `/images/${image}/json`);
  }

  /** Runs the image once on each node. Returns how the tasks ended. */
  async function run(image: string): Promise<readonly Status[]> {
    const TaskTemplate = { ContainerSpec: { Image: image, Command: ['true'] }, RestartPolicy: { Condition: 'none' } };
    const { ID } = await manager.engine.json<{ ID: string }>('POST', '/services/create', {
      body: { TaskTemplate, Mode: { Global: {} } },
      headers: { 'X-Registry-Auth': btoa(JSON.stringify({ username: 'ann', password: PASSWORD })) },
    });
    return waitFor(`the tasks of ${image} to end`, async () => {
      const tasks = await manager.engine.json<{ ServiceID: string; Status: Status }[]>('GET', '/tasks');
      const ended = tasks.filter(
        ({ ServiceID, Status }) => ServiceID === ID && /complete|rejected|failed/.test(Status.State),
      );
      return ended.length === NAMES.length && ended.map(({ Status }) => Status);
    });
  }

  it.each(NAMES)('is pushed from the engine "%s" once, with repeated layers and without other tags', async (from) => {
    const app = `app-${from}`;
    await load(from, `${app}:latest`, ['base', 'repeated', from, 'repeated']);
    for (const name of NAMES) await load(name, `${app}:own`, ['base'], name);
    // One at a time, because all layers are sent if one receiver has the containerd store.
    for (const to of NAMES.filter((name) => name !== from)) {
      expect(await push(from, app, [to])).toEqual([`${to}: received`]);
      expect((await inspect(to, `${app}:own`)).Config.Cmd).toEqual([to]);
    }
    expect(await push(from, app)).toEqual(NAMES.map((name) => `${name}: has it already`));
  });

  it('is pushed again if only its configuration has changed', async () => {
    await load('containerd', 'base:1', ['base', 'repeated'], 'second');
    expect(await push('containerd', 'base:1')).toEqual([
      'classic: received',
      'containerd: has it already',
      'machine: received',
    ]);
    expect((await inspect('machine', 'base:1')).Config.Cmd).toEqual(['second']);
  });

  it('is pushed by its short id', async () => {
    await load('classic', 'unnamed:1', ['unnamed']);
    const { Id } = await inspect('classic', 'unnamed:1');
    expect(await push('classic', Id.slice('sha256:'.length, 19), ['machine'])).toEqual(['machine: received']);
    expect(await inspect('machine', Id)).toMatchObject({ Id });
  });

  it('of another architecture does not replace the one that works', async () => {
    await load('machine', 'foreign:1', ['base'], 'works');
    await engines.classic.engine.request('POST', '/images/load', {
      body: await imageArchive('foreign:1', ['base'], 'x', 's390x'),
    });
    await expect(push('classic', 'foreign:1')).rejects.toThrow(
      /machine: skipped: it is \w+, and the image is for s390x/,
    );
    expect((await inspect('machine', 'foreign:1')).Config.Cmd).toEqual(['works']);
  });

  it('with two platforms is pushed again if only the other one has changed', async () => {
    const sender = await lab.dockerd('sender', ENGINES.containerd);
    const answers = [];
    for (const command of ['first', 'first', 'second']) {
      await sender.engine.request('POST', '/images/load', { body: await indexArchive('both:1', command) });
      answers.push(...(await push(sender, 'both:1', ['containerd'])));
    }
    expect(answers).toEqual(['received', 'has it already', 'received'].map((text) => `containerd: ${text}`));
  });

  it('that lacks a layer is not sent, and does not count as there', async () => {
    const sender = await lab.dockerd('whole', ENGINES.containerd);
    await sender.engine.request('POST', '/images/load', { body: await indexArchive('holed:1', 'x') });
    await engines.containerd.engine.request('POST', '/images/load', {
      body: await indexArchive('holed:1', 'x', false),
    });
    await expect(push('containerd', 'holed:1', ['classic'])).rejects.toThrow('lacks layers of image holed:1');
    expect(await push(sender, 'holed:1', ['containerd'])).toEqual(['containerd: received']);
    expect(await push(sender, 'holed:1', ['containerd'])).toEqual(['containerd: has it already']);
  });

  it('that a registry refuses is rejected with the reason, and without the credentials', async () => {
    for (const { State, Err } of await run(`${await refusingRegistry()}/private:1`)) {
      expect(State).toBe('rejected');
      expect(Err).toMatch(/^No such image: \S+\/private:1: the pull failed: .*unauthorized/i);
      expect(Err).not.toContain(PASSWORD);
    }
    expect(manager.program.output).not.toContain(PASSWORD);
  });

  it('that a registry refuses runs where the engine has it', async () => {
    const image = `${await refusingRegistry()}/local`;
    for (const name of NAMES) await engines[name].engine.request('POST', `/images/busybox/tag?repo=${image}`);
    expect(await run(image)).toMatchObject(NAMES.map(() => ({ State: 'complete' })));
  });
});

/** Starts a registry that answers 401 and quotes the credentials. Returns its address. */
async function refusingRegistry(): Promise<string> {
  const server = createServer(({ headers }, response) => {
    const message = `wrong login ${atob(headers.authorization?.replace('Basic ', '') ?? '')}`;
    response.writeHead(401, { 'WWW-Authenticate': 'Basic realm="test"', 'Content-Type': 'application/json' });
    response.end(JSON.stringify({ errors: [{ code: 'UNAUTHORIZED', message }] }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Each layer has one file of its name. */
async function imageArchive(
  tag: string,
  layers: readonly string[],
  command: string,
  architecture = ARCHITECTURE,
): Promise<Buffer> {
  const files = await Promise.all(layers.map(async (name) => [name, await tarOf({ [name]: name })] as const));
  const digests = files.map(([, data]) => `sha256:${createHash('sha256').update(data).digest('hex')}`);
  return tarOf({
    ...Object.fromEntries(files),
    'config.json': JSON.stringify({
      os: 'linux',
      architecture,
      created: '2020-01-02T03:04:05.6Z',
      config: { Cmd: [command], Hostname: 'builder', Labels: {}, ExposedPorts: { '80/tcp': {} } },
      rootfs: { type: 'layers', diff_ids: digests },
    }),
    'manifest.json': JSON.stringify([{ Config: 'config.json', RepoTags: [tag], Layers: layers }]),
  });
}

/** An image for this machine and for s390x, of which only the second has the command. */
async function indexArchive(tag: string, command: string, hasLayer = true): Promise<Buffer> {
  const files: Record<string, string | Buffer> = { 'oci-layout': '{"imageLayoutVersion":"1.0.0"}' };
  const blob = (kind: string, content: Buffer | object) => {
    const mediaType = `application/vnd.oci.image.${kind}`;
    const data = Buffer.isBuffer(content)
      ? content
      : Buffer.from(JSON.stringify({ mediaType, schemaVersion: 2, ...content }));
    const hash = createHash('sha256').update(data).digest('hex');
    files[`blobs/sha256/${hash}`] = data;
    return { mediaType, digest: `sha256:${hash}`, size: data.length };
  };
  const layer = blob('layer.v1.tar', await tarOf({ file: tag }));
  if (!hasLayer) delete files[`blobs/${layer.digest.replace(':', '/')}`];
  const manifests = Object.entries({ [ARCHITECTURE]: 'same', s390x: command }).map(([architecture, word]) => {
    const platform = { os: 'linux', architecture };
    const rootfs = { type: 'layers', diff_ids: [layer.digest] };
    const config = blob(
      'config.v1+json',
      Buffer.from(JSON.stringify({ ...platform, config: { Cmd: [word] }, rootfs })),
    );
    return { ...blob('manifest.v1+json', { config, layers: [layer] }), platform };
  });
  const annotations = { 'io.containerd.image.name': `docker.io/library/${tag}` };
  const index = { schemaVersion: 2, manifests: [{ ...blob('index.v1+json', { manifests }), annotations }] };
  return tarOf({ ...files, 'index.json': JSON.stringify(index) });
}

function tarOf(files: Readonly<Record<string, string | Buffer>>): Promise<Buffer> {
  const archive = pack();
  for (const [name, data] of Object.entries(files)) archive.entry({ name, mtime: new Date(0) }, data);
  archive.finalize();
  return buffer(archive as AsyncIterable<Uint8Array>);
}
