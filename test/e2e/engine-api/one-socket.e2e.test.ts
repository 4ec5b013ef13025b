import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL, type Dockerd, type EngineChoice } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { startOneSocket } from '../../support/engine-api/one-socket.js';
import { installedClis, requires, type InstalledCli } from '../../support/runner/requirements.js';
import { BRISK, converged } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

/** Larger than the limit for request bodies that we process ourselves. */
const LARGE_BYTES = 17 * 2 ** 20;
/** Containers start faster without a network of their own. */
const HOST = ['--network', 'host'];

const NEEDS = { root: true, dockerd: true, netns: true, cli: true };

requires(NEEDS)('one socket for the whole CLI, beside the engine of this machine', () =>
  oneSocket(installedClis(), { engine: 'machine' }),
);

requires({ ...NEEDS, newestEngine: true })('one socket for the whole CLI, beside the containerd image store', () =>
  oneSocket(installedClis().slice(-1), { imageStore: 'containerd' }),
);

function oneSocket(clis: readonly InstalledCli[], choice: EngineChoice): void {
  const lab = useLab(NO_FIREWALL);
  let engine: Dockerd;
  let swarmd: Swarmd;
  let docker: DockerCli;

  beforeAll(async () => {
    ({ engine, swarmd, docker } = await startOneSocket(lab, choice));
  });

  const serve = async (name: string, network = 'host'): Promise<void> => {
    const create = ['service', 'create', '--detach', '--name', name, '--network', network];
    await docker.ok([...create, ...BRISK, 'busybox', 'sleep', '1000']);
    await converged(docker, name, 1);
    onTestFinished(async () => void (await docker.ok(['service', 'rm', name])));
  };

  it("passes on a task's volumes, and none of its secrets or configs", async () => {
    const own = join(lab.makeDirectory(), 'own');
    writeFileSync(own, 'own file');
    await docker.ok(words('secret create pw -'), { stdin: 'sesame' });
    await docker.ok(words('config create conf -'), { stdin: 'sesame' });
    const files =
      '--secret pw --config conf --config src=conf,target=/both --container-label com.swarmkit.relabel=/both:Z';
    const mounts = `--mount src=data,dst=/data --mount dst=/anonymous --mount type=bind,src=${own},dst=/both`;
    const script = 'echo rows >/data/a; echo more >/anonymous/b; exec sleep 1000';
    const create = words(`service create --detach --name app --network host ${files} ${mounts}`);
    await docker.ok([...create, ...BRISK, 'busybox', 'sh', '-c', script]);
    onTestFinished(async () => void (await docker.ok(words('service rm app'))));
    await converged(docker, 'app', 1);
    const id = await docker.ok(words('ps --quiet --filter label=com.docker.swarm.service.name=app'));
    await waitFor('its files', () => docker.ok(words(`exec ${id} cat /anonymous/b`)));
    expect(await docker.ok(words(`exec ${id} cat /run/secrets/pw /both`))).toBe('sesameown file');

    const read = 'cat /data/a /anonymous/b /both; ls /run/secrets/pw /conf; touch /data/c';
    const copy = await docker.run(['run', '--rm', ...HOST, '--volumes-from', `${id}:ro`, 'busybox', 'sh', '-c', read]);
    expect(copy.stdout).toBe('rows\nmore\nown file');
    expect(copy.stderr).toMatch(/pw: No such file.*conf: No such file.*Read-only/s);
    for (const name of [id, 'app.1'])
      expect(await docker.ok(['container', 'inspect', name])).not.toMatch(/secrets|configs/);
    const listed = await docker.ok(words(`ps --no-trunc --filter id=${id} --format {{.Mounts}}`));
    expect(listed.split(',')).toHaveLength(3);
  });

  describe.each(clis)('with the CLI $version', ({ path, version }) => {
    let cli: DockerCli;
    beforeAll(() => {
      cli = lab.cli(path, swarmd);
    });

    it('runs containers with output, exit code and piped input', async () => {
      const run = ['run', '--rm', '--interactive', ...HOST, 'busybox', 'sh', '-c'];
      const ended = await cli.run([...run, 'echo out; echo err >&2; exit 3']);
      expect(ended).toMatchObject({ code: 3, stdout: 'out\n', stderr: 'err\n' });
      const piped = await cli.run([...run, 'cat; echo end'], { stdin: 'one\ntwo\n' });
      expect(piped).toMatchObject({ code: 0, stdout: 'one\ntwo\nend\n' });
    });

    it('inspects a running container: exec, logs, cp, inspect', async () => {
      const name = `c-${version}`;
      await cli.ok(['run', '--detach', '--name', name, 'busybox', 'sh', '-c', 'echo 1; sleep 1000']);
      onTestFinished(async () => void (await cli.ok(['rm', '--force', name])));
      const follower = lab.keep(cli.background('follower', ['logs', '--follow', name]));
      follower.start();
      await follower.waitForOutput(/^1$/m);
      expect(
        await cli.run(['exec', '--interactive', name, 'sh', '-c', 'cat; exit 4'], { stdin: 'typed' }),
      ).toMatchObject({ code: 4, stdout: 'typed' });
      const directory = lab.makeDirectory();
      writeFileSync(join(directory, 'in'), 'copied');
      await cli.ok(['cp', join(directory, 'in'), `${name}:/tmp/file`]);
      await cli.ok(['cp', `${name}:/tmp/file`, join(directory, 'out')]);
      expect(readFileSync(join(directory, 'out'), 'utf8')).toBe('copied');
      expect(await cli.ok(['ps', '--format', '{{.Names}}'])).toContain(name);
      expect(await cli.ok(['inspect', '--format', '{{.State.Status}}', name])).toBe('running');
      await cli.ok(['kill', name]);
      expect(await follower.end()).toBe(0);
    });

    it('builds an image', async () => {
      const context = lab.makeDirectory('context');
      writeFileSync(join(context, 'Dockerfile'), 'FROM busybox\nCOPY file /file\nRUN cat /file /file > /twice\n');
      writeFileSync(join(context, 'file'), version);
      const tag = `built:${version}`;
      await cli.ok(['build', ...HOST, '--tag', tag, context], { env: { DOCKER_BUILDKIT: '0' }, timeoutMs: 60_000 });
      expect(await cli.ok(['run', '--rm', ...HOST, tag, 'cat', '/twice'])).toBe(version + version);
      await cli.ok(['rmi', tag]);
    });
  });

  it('saves and loads images larger than our limit for requests', async () => {
    const directory = lab.makeDirectory('image');
    const [archive, content] = [join(directory, 'image.tar'), randomBytes(LARGE_BYTES)];
    mkdirSync(join(directory, 'context'));
    writeFileSync(join(directory, 'context', 'Dockerfile'), 'FROM busybox\nCOPY content /content\n');
    writeFileSync(join(directory, 'context', 'content'), content);
    const options = { env: { DOCKER_BUILDKIT: '0' }, timeoutMs: 60_000 };
    await docker.ok(['build', '--tag', 'large', join(directory, 'context')], options);
    await docker.ok(['save', '--output', archive, 'large'], options);
    await docker.ok(['rmi', 'large']);
    expect(await docker.ok(['load', '--input', archive], options)).toContain('Loaded image: large:latest');
    await docker.ok(['create', '--name', 'large', 'large', 'true']);
    await docker.ok(['cp', 'large:/content', join(directory, 'content')], options);
    const hash = (data: Buffer): string => createHash('sha256').update(data).digest('hex');
    expect(hash(readFileSync(join(directory, 'content')))).toBe(hash(content));
    await docker.ok(['rm', 'large']);
  });

  it('lists the containers of services, and inspects services and nodes by name', async () => {
    await serve('web');
    expect(await docker.lines(['ps', '--filter', 'is-task=true', '--format', '{{.Names}}'])).toEqual([
      expect.stringMatching(/^web\.1\./),
    ]);
    expect(await docker.ok(['inspect', '--format', '{{.Spec.Name}}', 'web'])).toBe('web');
    expect(await docker.ok(['inspect', '--format', '{{.Description.Hostname}}', 'one'])).toBe('one');
    expect(await docker.refused(['inspect', 'nobody'])).toMatch(/no such object: nobody/i);
  });

  it('shows the machine and the swarm in docker info', async () => {
    const shown = '{{.Images}} {{.Driver}} {{.Swarm.LocalNodeState}} {{.Swarm.Managers}}';
    const { Driver } = await engine.engine.json<{ Driver: string }>('GET', '/info');
    expect(await docker.ok(['info', '--format', shown])).toMatch(new RegExp(`^[1-9]\\d* ${Driver} active 1$`));
    const status = await docker.ok(['info', '--format', '{{.DriverStatus}}']);
    expect(status.includes('io.containerd.snapshotter')).toBe(choice.imageStore === 'containerd');
    expect(await docker.ok(['version', '--format', '{{.Server.Version}}'])).toBe(
      (await engine.engine.json<{ Version: string }>('GET', '/version')).Version,
    );
    expect(await docker.ok(['system', 'df'])).toContain('Local Volumes');
  });

  it('lists the networks of the engine and of the swarm, each once', async () => {
    const list = (): Promise<readonly string[]> =>
      docker.lines(['network', 'ls', '--format', '{{.Name}} {{.Driver}} {{.Scope}}']);
    await docker.ok(['network', 'create', 'near']);
    await docker.ok(['network', 'create', '--driver', 'overlay', 'far']);
    await serve('user', 'far');
    expect(await list()).toEqual(
      ['bridge bridge local', 'far overlay swarm', 'host host local', 'ingress overlay swarm']
        .concat('docker_gwbridge bridge local', 'near bridge local', 'none null local')
        .sort(),
    );
    expect(await docker.ok(['network', 'inspect', '--format', '{{.Driver}}', 'near'])).toBe('bridge');
    const inside = '{{range .Containers}}{{.Name}}{{end}}';
    expect(await docker.ok(['network', 'inspect', '--format', inside, 'far'])).toMatch(/^user\.1\./);
    for (const [flags, name] of [
      [[], 'far'],
      [['--driver', 'overlay'], 'near'],
    ] as const) {
      expect(await docker.refused(['network', 'create', ...flags, name])).toContain(
        `network with name ${name} already exists`,
      );
    }
    await docker.ok(['run', '--rm', '--network', 'near', 'busybox', 'true']);
    await docker.ok(['network', 'rm', 'near']);
    expect(await docker.refused(['network', 'rm', 'far'])).toContain('is in use by service');
    expect(await docker.refused(['network', 'rm', 'near'])).toContain('network near not found');
  });

  it('supports volumes', async () => {
    await docker.ok(['volume', 'create', 'data']);
    await docker.ok(['run', '--rm', ...HOST, '--volume', 'data:/data', 'busybox', 'sh', '-c', 'echo kept >/data/file']);
    expect(await docker.ok(['run', '--rm', ...HOST, '--volume', 'data:/data', 'busybox', 'cat', '/data/file'])).toBe(
      'kept',
    );
    expect(await docker.ok(['volume', 'ls', '--format', '{{.Name}}'])).toBe('data');
    expect(await docker.ok(['volume', 'inspect', '--format', '{{.Scope}}', 'data'])).toBe('local');
    await docker.ok(['volume', 'rm', 'data']);
    expect(await docker.refused(['volume', 'rm', 'data'])).toMatch(/no such volume|not found/i);
  });

  it('shows the events of the engine and of the swarm in one stream', async () => {
    const events = lab.keep(docker.background('events', ['events', '--format', '{{.Type}} {{.Action}}']));
    events.start();
    // The stream only has events after its start, so repeat until one arrives.
    await waitFor('events to be followed', async () => {
      await docker.ok(['run', '--rm', ...HOST, 'busybox', 'true']);
      return events.output.includes('container start');
    });
    await serve('eventful');
    await events.waitForOutput(/^service create$/m);
    await events.stop('SIGINT');
  });

  it('filters containers and events by a swarm network that the engine gets later, and by more', async () => {
    const filtered = (filter: string, format: string) => [
      '--filter=network=late',
      `--filter=${filter}`,
      `--format=${format}`,
    ];
    const args = ['events', '--since=1m', ...filtered('type=network', '{{.Action}} {{.Actor.Attributes.name}}')];
    const events = lab.keep(docker.background('events', args));
    events.start();
    await docker.ok(['network', 'create', '--driver', 'overlay', 'late']);
    await events.waitForOutput(/^create late$/m);
    await serve('joined', 'late');
    await events.waitForOutput(/^connect late$/m);
    expect(await docker.ok(['ps', ...filtered('status=running', '{{.Names}}')])).toMatch(/^joined\.1\.\w+$/);
  });

  it('reports that the engine is unreachable, while swarm commands still work', async () => {
    await engine.kill();
    const refusal = await docker.refused(['ps']);
    expect(refusal).toContain(`cannot reach the Docker Engine at unix://${engine.socketPath}`);
    expect(refusal).toContain('--engine-addr');
    expect(await docker.ok(['node', 'ls', '--format', '{{.Hostname}}'])).toBe('one');
    await docker.ok(['config', 'create', 'settings', '-'], { stdin: 'x' });
    await engine.start();
    await docker.ok(['ps']);
  });
}
