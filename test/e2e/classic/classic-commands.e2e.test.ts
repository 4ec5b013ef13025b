import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import { ClassicManager } from '../../support/classic/classic-manager.js';
import { runCommand, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL } from '../../support/engines/dockerd.js';
import { EngineClient } from '../../support/engines/engine-client.js';
import { olderFor, startEngines, type PlacedEngine } from '../../support/engines/engines.js';
import { etcdServer } from '../../support/classic/key-stores.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { buildKitCli, COMPOSE, installedClis, missing, REGISTRY, requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

/** Without a driver, classic Swarm would create a network that spans engines, and they would need a store for that. */
const PROJECT = `
version: "2.4"
services:
  web: { image: busybox, command: sh -c "echo hello >/www/index.html; exec httpd -f -p 80 -h /www" }
  client: { image: busybox, command: sh -c "until wget -qO- http://web/; do sleep 0.2; done; exec sleep 10000" }
networks:
  default: { driver: bridge }
`;
/** Containers start faster without a network of their own. */
const HOST = ['--network', 'host'];
const CLASSIC_BUILD = { env: { DOCKER_BUILDKIT: '0' }, timeoutMs: 60_000 };
const ENGINE_ARGS = ['--storage-driver', 'vfs', '--host', 'tcp://0.0.0.0:2375', '--tls=false'];
const NEEDS = { root: true, dockerd: true, netns: true, cli: true };

requires(NEEDS)('classic Swarm with two engines', () => {
  const lab = useLab(NO_FIREWALL);
  let engines: readonly [PlacedEngine, PlacedEngine];
  let manager: ClassicManager;
  /** Where engines find a registry. */
  let registry: string;

  beforeAll(async () => {
    const network = await lab.network();
    registry = `${network.address}:5000`;
    const args = [...ENGINE_ARGS, '--insecure-registry', registry];
    engines = await startEngines(lab, network, ['n1', 'n2'], (name) => [...args, '--label', `disk=of-${name}`]);
    manager = new ClassicManager(join(lab.makeDirectory('m'), 'swarm.sock'));
    await manager.start(engines.map(({ namespace }) => `${namespace.address}:2375`));
  });
  afterAll(() => manager.stop());

  describe.each(installedClis())('with the CLI $version', ({ path, version }) => {
    let docker: DockerCli;
    const web = `web-${version}`;
    const sleeper = ['busybox', 'sh', '-c', 'echo begun; sleep 1000'];

    beforeAll(async () => {
      docker = lab.cli(path, manager);
      await docker.ok(['run', '-d', '--name', web, '-e', 'constraint:node==n1', ...sleeper]);
      await docker.ok(['run', '-d', '--name', `db-${version}`, '-e', 'constraint:node==n2', ...HOST, ...sleeper]);
    });
    afterAll(async () => void (await docker.ok(['rm', '--force', web, `db-${version}`])));

    it('shows the engines and their containers', async () => {
      expect(await docker.ok(['info'])).toMatch(/Nodes: 2\n[^]* n1: .*:2375\n[^]* n2: .*:2375\n/);
      expect(await docker.ok(['version', '--format', '{{.Server.Version}}'])).toBe('swarm/1.2.9');
      const names = ['ps', '--format', '{{.Names}} {{.Status}}'];
      expect(await docker.lines([...names, '--filter', `name=${version}`])).toEqual([
        expect.stringMatching(`^n2/db-${version} Up `),
        expect.stringMatching(`^n1/${web} Up `),
      ]);
      expect(await docker.lines([...names, '--filter', 'node=n2', '--last', '1'])).toHaveLength(1);
      expect(await docker.ok(['ps', '--size', '--filter', `name=${web}`, '--format', '{{.Size}}'])).toMatch(/^\d/);
      expect(await docker.ok(['inspect', '--size', '--format', '{{.Node.Name}} {{.SizeRootFs}}', web])).toMatch(
        /^n1 [1-9]/,
      );
    });

    it('runs containers with output, exit code and piped input', async () => {
      const run = ['run', '--rm', '--interactive', ...HOST, 'busybox', 'sh', '-c'];
      const ended = await docker.run([...run, 'echo out; echo err >&2; exit 3']);
      expect(ended).toMatchObject({ code: 3, stdout: 'out\n', stderr: 'err\n' });
      const piped = await docker.run([...run, 'cat; sleep 1; echo end'], { stdin: 'one\ntwo\n' });
      expect(piped).toMatchObject({ code: 0, stdout: 'one\ntwo\nend\n' });
    });

    it('inspects a running container: logs, exec, cp, top, stats, diff', async () => {
      const follower = lab.keep(docker.background('follower', ['logs', '--follow', web]));
      follower.start();
      await follower.waitForOutput(/^begun$/m);
      expect(
        await docker.run(['exec', '-i', `n1/${web}`, 'sh', '-c', 'cat; exit 4'], { stdin: 'typed' }),
      ).toMatchObject({
        code: 4,
        stdout: 'typed',
      });
      const typed = await docker.terminal(
        ['exec', '-it', web, 'sh', '-c', 'echo who; read x; echo "<$x>"'],
        [['who', 'me\r']],
      );
      expect(typed).toMatchObject({ code: 0, output: expect.stringContaining('<me>') as string });
      const directory = lab.makeDirectory();
      writeFileSync(join(directory, 'in'), 'copied');
      await docker.ok(['cp', join(directory, 'in'), `${web}:/tmp/file`]);
      await docker.ok(['cp', `${web}:/tmp/file`, join(directory, 'out')]);
      expect(readFileSync(join(directory, 'out'), 'utf8')).toBe('copied');
      expect(await docker.ok(['diff', web])).toContain('A /tmp/file');
      expect(await docker.ok(['top', web])).toContain('sleep 1000');
      expect(await docker.ok(['stats', '--no-stream', '--format', '{{.MemPerc}}', web])).toMatch(/%$/);
    });

    it('starts, pauses, kills and renames containers, and shows their new state at once', async () => {
      const name = `changed-${version}`;
      const state = (): Promise<string> =>
        docker.ok(['ps', '--all', '--filter', `name=${name}`, '--format', '{{.Names}} {{.Status}}']);
      await docker.ok(['create', '--name', name, ...HOST, ...sleeper]);
      onTestFinished(async () => void (await docker.run(['rm', '--force', name, `re${name}`])));
      expect(await state()).toMatch(/ Created$/);
      for (const [command, text] of [
        ['start', / Up (?!.*Paused)/],
        ['pause', /\(Paused\)$/],
        ['unpause', / Up (?!.*Paused)/],
        ['kill', / Exited \(137\)/],
      ] as const) {
        await docker.ok([command, name]);
        expect(await state()).toMatch(text);
      }
      expect(await docker.ok(['wait', name])).toBe('137');
      await docker.ok(['rename', name, `re${name}`]);
      expect(await state()).toMatch(new RegExp(`/re${name} `));
      expect(await docker.refused(['rename', `re${name}`, web])).toContain(`The name ${web} is already assigned`);
    });

    it('builds, commits and tags images, saves and loads them', async () => {
      const directory = lab.makeDirectory('context');
      writeFileSync(join(directory, 'Dockerfile'), 'FROM busybox\nCOPY file /file\nRUN cat /file /file > /twice\n');
      writeFileSync(join(directory, 'file'), version);
      const [built, committed] = [`built:${version}`, `committed:${version}`];
      await docker.ok(['build', ...HOST, '--tag', built, directory], CLASSIC_BUILD);
      expect(await docker.ok(['run', '--rm', ...HOST, built, 'cat', '/twice'])).toBe(version + version);
      await docker.ok(['commit', web, committed]);
      await docker.ok(['tag', committed, `other:${version}`]);
      const images = ['images', '--format', '{{.Repository}}:{{.Tag}}'];
      expect(await docker.ok([...images, 'committed'])).toBe(committed);
      expect(await docker.lines(images)).toEqual(expect.arrayContaining([built, committed, `other:${version}`]));
      const archive = join(directory, 'image.tar');
      await docker.ok(['save', '--output', archive, built], CLASSIC_BUILD);
      await docker.ok(['rmi', built, committed, `other:${version}`]);
      expect(await docker.ok([...images, 'built'])).toBe('');
      await docker.ok(['load', '--input', archive], CLASSIC_BUILD);
      for (const { docker: direct } of engines) expect(await direct.ok([...images, 'built'])).toBe(built);
      await docker.ok(['rmi', built]);
    });

    it('creates and inspects networks and volumes, and prunes unused ones', async () => {
      const [network, volume] = [`net-${version}`, `vol-${version}`];
      await docker.ok(['network', 'create', `n1/${network}`]);
      await docker.ok(['network', 'connect', network, web]);
      expect(await docker.ok(['network', 'ls', '--filter', `name=${network}`, '--format', '{{.Name}}'])).toBe(
        `n1/${network}`,
      );
      const inside = '{{range .Containers}}{{.Name}}{{end}}';
      expect(await docker.ok(['network', 'inspect', '--format', inside, network])).toBe(web);
      await docker.ok(['network', 'disconnect', network, web]);
      expect(await docker.ok(['network', 'prune', '--force'])).toContain(`n1/${network}`);
      await docker.ok(['volume', 'create', volume]);
      const volumes = ['volume', 'ls', '--quiet', '--filter', `name=${volume}`];
      expect(await docker.lines(volumes)).toEqual([`n1/${volume}`, `n2/${volume}`]);
      expect(await docker.lines([...volumes, '--filter', 'dangling=false'])).toEqual([]);
      expect(await docker.ok(['volume', 'inspect', '--format', '{{.Name}}', volume])).toBe(volume);
      await docker.ok(['volume', 'rm', volume]);
      expect(await docker.lines(volumes)).toEqual([]);
      expect(await docker.ok(['system', 'df'])).toContain('Local Volumes');
    });

    it('shows past and new events', async () => {
      const follower = lab.keep(docker.background('events', ['events', '--filter', 'event=die']));
      follower.start();
      await docker.ok(['run', '--name', `brief-${version}`, ...HOST, 'busybox', 'true']);
      await follower.waitForOutput(new RegExp(`die .*name=brief-${version}.*node\\.name=n[12]`));
      await follower.stop();
      await docker.ok(['rm', `brief-${version}`]);
      const past = ['events', '--since', '10m', '--until', '0s', '--filter', `container=brief-${version}`];
      // The CLI sends the time in whole seconds, so the last event may be missing initially.
      const actions = await waitFor('the last event', async () => {
        const seen = await docker.lines([...past, '--format', '{{.Action}}']);
        return seen.includes('destroy') && seen;
      });
      expect(actions).toEqual(expect.arrayContaining(['create', 'start', 'die']));
    });
  });

  const builder = buildKitCli();
  it.runIf(builder !== undefined)('builds with BuildKit, over upgraded connections', async () => {
    const docker = lab.cli(builder?.path ?? '', manager);
    const [context, output] = [lab.makeDirectory('context'), lab.makeDirectory('output')];
    const steps = ['COPY file /file', 'RUN --mount=type=secret,id=word cat /file /run/secrets/word >/both'];
    writeFileSync(join(context, 'Dockerfile'), ['FROM busybox', ...steps, ''].join('\n'));
    writeFileSync(join(context, 'file'), 'file ');
    writeFileSync(join(context, 'word'), 'word');
    const flags = ['--secret', `id=word,src=${context}/word`, '--output', `type=local,dest=${output}`, context];
    const built = await docker.run(['build', ...flags], { env: { DOCKER_BUILDKIT: '1' }, timeoutMs: 90_000 });
    expect(built).toMatchObject({ code: 0 });
    expect(readFileSync(join(output, 'both'), 'utf8')).toBe('file word');
  });

  it.runIf(missing({ compose: true }).length === 0)('runs a project of Docker Compose', async () => {
    const file = join(lab.makeDirectory('project'), 'docker-compose.yml');
    writeFileSync(file, PROJECT);
    const env = { DOCKER_HOST: `unix://${manager.socketPath}`, COMPOSE_INTERACTIVE_NO_CLI: '1' };
    const compose = async (...args: readonly string[]): Promise<string> => {
      const all = ['--ansi', 'never', '--project-name', 'town', '--file', file, ...args];
      const { code, stdout, stderr } = await runCommand(COMPOSE, all, { env, timeoutMs: 90_000 });
      if (code !== 0) throw new Error(`docker-compose ${args.join(' ')}: exit code ${code}\n${stderr}${stdout}`);
      return stdout;
    };
    await compose('up', '--detach');
    expect(await compose('ps', '--services', '--filter', 'status=running')).toMatch(/^(\w+\n){2}$/);
    const docker = lab.cli(installedClis()[0]?.path ?? '', manager);
    const logs = '/containers/town_client_1/logs?stdout=1';
    await waitFor('the answer', async () => (await docker.engine.request('GET', logs)).text.includes('hello'));
    await compose('down', '--volumes', '--timeout', '0');
    expect(await docker.ok(['ps', '--all', '--quiet', '--filter', 'label=com.docker.compose.project=town'])).toBe('');
  });

  it('places containers by rules, ports, dependencies and strategy', async () => {
    const packing = new ClassicManager(join(lab.makeDirectory('m'), 'swarm.sock'), 'binpack');
    onTestFinished(() => packing.stop());
    await packing.start(engines.map(({ namespace }) => `${namespace.address}:2375`));
    const [spreader, packer] = [manager, packing].map(({ socketPath }) => new EngineClient(socketPath));
    const made: string[] = [];
    onTestFinished(async () => {
      for (const id of made.reverse()) await spreader?.json('DELETE', `/containers/${id}?force=1`);
    });
    /** Creates a container. Returns the name of its engine, or the refusal. */
    const place = async (name: string, more: object, client = spreader): Promise<string | undefined> => {
      const body = { Image: 'busybox', Cmd: ['true'], ...more };
      const answer = await client?.request('POST', `/containers/create?name=${name}`, { body });
      if (answer?.status !== 201) return answer?.text;
      const { Id } = JSON.parse(answer.text) as { readonly Id: string };
      made.push(Id);
      return (await client?.json<{ readonly Node: { readonly Name: string } }>('GET', `/containers/${Id}/json`))?.Node
        .Name;
    };
    const port = { HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '8080' }] } } };
    const rules: readonly (readonly [string, object, string])[] = [
      ['one', { Env: ['constraint:disk==of-n1'] }, 'n1'],
      ['two', { Env: ['constraint:disk!=/n1$/'] }, 'n2'],
      ['beside', { Env: ['affinity:container==one', 'constraint:disk==~none'] }, 'n1'],
      ['apart', { Env: ['affinity:container!=one'] }, 'n2'],
      ['listed', { Env: ['whitelist:node==n2|n3'] }, 'n2'],
      ['linked', { HostConfig: { Links: ['two'] } }, 'n2'],
      ['sharing', { HostConfig: { VolumesFrom: ['one'] } }, 'n1'],
      ['joined', { HostConfig: { NetworkMode: 'container:two' } }, 'n2'],
      ['web1', { ...port, Env: ['constraint:node==n1'] }, 'n1'],
      ['web2', port, 'n2'],
      ['web3', port, 'Unable to find a node that satisfies the following conditions \n[port 8080 (Bridge mode)]\n'],
    ];
    for (const [name, body, expected] of rules) expect(await place(name, body), name).toBe(expected);
    const large = { HostConfig: { Memory: 2 * 1024 ** 3 } };
    expect(new Set([await place('wide1', large), await place('wide2', large)])).toEqual(new Set(['n1', 'n2']));
    await waitFor(
      'the other manager',
      async () => (await packer?.request('GET', '/containers/wide2/json'))?.status === 200,
    );
    const packed = [await place('pack1', large, packer), await place('pack2', large, packer)];
    expect(packed[0]).toBe(packed[1]);
  });

  it.runIf(missing({ registry: true }).length === 0)('pushes an image, and pulls it where it is needed', async () => {
    const directory = lab.makeDirectory('registry');
    const config = { version: 0.1, storage: { filesystem: { rootdirectory: directory } }, http: { addr: registry } };
    writeFileSync(`${directory}/config.yml`, JSON.stringify(config));
    const args = ['serve', `${directory}/config.yml`];
    const program = lab.keep(new Program({ name: 'registry', command: REGISTRY, args }));
    program.start();
    await program.waitForOutput(/listening on/);
    const docker = lab.cli(installedClis()[0]?.path ?? '', manager);
    const image = `${registry}/team/app:1`;
    const holders = async (): Promise<readonly string[]> => {
      const lists = engines.map(async ({ name, docker: direct }) =>
        (await direct.ok(['images', '--quiet', image])) === '' ? [] : [name],
      );
      return (await Promise.all(lists)).flat();
    };
    await docker.ok(['tag', 'busybox', image]);
    await docker.ok(['push', image]);
    await docker.ok(['rmi', image]);
    expect(await holders()).toEqual([]);
    expect(await docker.ok(['run', '--rm', ...HOST, '-e', 'constraint:node==n2', image, 'echo', 'pulled'])).toBe(
      'pulled',
    );
    expect(await holders()).toEqual(['n2']);
    expect(await docker.ok(['pull', image])).toContain(`Pulling ${image}...`);
    expect(await holders()).toEqual(['n1', 'n2']);
    expect(await docker.refused(['pull', `${registry}/team/none`])).toMatch(/not found|unknown/);
    await docker.ok(['rmi', image]);
  });

  it('attaches to a container over a WebSocket', async () => {
    const docker = lab.cli(installedClis()[0]?.path ?? '', manager);
    await docker.ok(['run', '-d', '--name', 'talker', ...HOST, 'busybox', 'sh', '-c', 'echo begun; exec sleep 1000']);
    const headers = {
      Connection: 'Upgrade',
      Upgrade: 'websocket',
      Origin: 'http://localhost',
      'Sec-WebSocket-Version': '13',
      'Sec-WebSocket-Key': Buffer.alloc(16).toString('base64'),
    };
    const path = '/containers/talker/attach/ws?logs=1&stream=1&stdout=1';
    const call = request({ socketPath: manager.socketPath, path, headers }).end();
    const [answer, socket, head] = (await once(call, 'upgrade')) as [IncomingMessage, Socket, Buffer];
    expect(answer.statusCode).toBe(101);
    let seen = head.toString();
    socket.on('data', (chunk: Buffer) => (seen += chunk.toString()));
    await waitFor('the output', () => seen.includes('begun'));
    socket.destroy();
    await docker.ok(['rm', '--force', 'talker']);
  });

  it('drains an engine and activates it again', async () => {
    const docker = lab.cli(installedClis()[0]?.path ?? '', manager);
    const where = (): Promise<string> => docker.ok(['ps', '--filter', 'name=movable', '--format', '{{.Names}}']);
    const run = ['run', '-d', '--name', 'movable', '-e', 'reschedule:on-node-failure'];
    // Each engine may have imported its own busybox.
    const archive = join(lab.makeDirectory(), 'busybox.tar');
    await docker.ok(['save', '--output', archive, 'busybox']);
    await docker.ok(['load', '--input', archive]);
    await docker.ok([...run, 'busybox', 'sleep', '1000']);
    const [from = ''] = (await where()).split('/');
    const beside = ['run', '-d', '-e', 'reschedule:on-node-failure', '-e', `constraint:node==~${from}`, ...HOST];
    await docker.ok([...beside, '--name', 'keeper', '--volume', 'rows:/db', 'busybox', 'sleep', '1000']);
    await docker.ok(['commit', 'movable', 'only-here']);
    await docker.ok([...beside, '--name', 'built', 'only-here', 'sleep', '1000']);
    const drained = await docker.engine.json<{ Moved: string[]; Stayed: object[] }>('POST', `/engines/${from}/drain`);
    expect(drained.Moved).toEqual(['movable']);
    expect(drained.Stayed).toEqual([
      { Name: 'keeper', Reason: expect.stringContaining('its volume at /db would stay behind') },
      { Name: 'built', Reason: expect.stringContaining('no other engine has the same one') },
    ]);
    await docker.ok(['rm', '--force', 'keeper', 'built']);
    expect(await where()).toBe(`${from === 'n1' ? 'n2' : 'n1'}/movable`);
    expect(await docker.ok(['run', '--rm', ...HOST, 'busybox', 'true'])).toBe('');
    expect(await docker.engine.json('GET', '/engines')).toContainEqual(
      expect.objectContaining({ Name: from, State: 'healthy', InService: false, Containers: 0 }),
    );
    await docker.engine.json('POST', `/engines/${from}/activate`);
    await docker.ok(['rm', '--force', 'movable']);
  });
});

requires({ ...NEEDS, etcd: true, clusterStore: true })('classic Swarm with engines that share a store', () => {
  const lab = useLab(NO_FIREWALL);

  it('connects containers on different engines through an overlay network', async () => {
    const network = await lab.network();
    const store = await etcdServer(lab.makeDirectory(), 'v2', { host: network.address });
    onTestFinished(() => store.stop());
    await store.start();
    const args = [...ENGINE_ARGS, '--cluster-store', `etcd://${store.address}`, '--cluster-advertise', 'eth0:2375'];
    const engines = await startEngines(lab, network, ['n1', 'n2'], () => args, olderFor('n1', 'n2'));
    const manager = new ClassicManager(join(lab.makeDirectory('m'), 'swarm.sock'));
    onTestFinished(() => manager.stop());
    await manager.start(engines.map(({ namespace }) => `${namespace.address}:2375`));
    const docker = lab.cli(installedClis()[0]?.path ?? '', manager);
    await docker.engine.json('POST', '/networks/create', { body: { Name: 'shared' } });
    expect(await docker.ok(['network', 'ls', '--filter', 'name=shared', '--format', '{{.Driver}} {{.Name}}'])).toBe(
      'overlay shared',
    );
    const on = (node: string): readonly string[] => [
      '--network',
      'shared',
      '-e',
      `constraint:node==${node}`,
      'busybox',
    ];
    const serve = 'echo hello >/www/index.html; exec httpd -f -p 80 -h /www';
    await docker.ok(['run', '-d', '--name', 'far', ...on('n1'), 'sh', '-c', serve]);
    const ask = 'until wget -qO- http://far/; do sleep 0.2; done';
    expect(await docker.ok(['run', '--rm', ...on('n2'), 'sh', '-c', ask])).toBe('hello');
    await docker.ok(['rm', '--force', 'far']);
    await docker.ok(['network', 'rm', 'shared']);
    for (const { docker: direct } of engines) expect(await direct.ok(['network', 'ls'])).not.toContain('shared');
  });
});
