import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { once } from 'node:events';
import { join } from 'node:path';

import { beforeAll, describe, expect, it } from 'vitest';

import { words, type CommandResult, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { startOneSocket, type OneSocket } from '../../support/engine-api/one-socket.js';
import { buildKitCli, installedClis, requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

const MIB = 2 ** 20;

/** Size of an image that passes through our socket, and the maximum memory for that. */
const LARGE_BYTES = 200 * MIB;
const HELD_BYTES_MAX = 80 * MIB;

/** For containers that need no network: it takes an engine as long as all the rest of their start. */
const ON_HOST = ['--network', 'host'];

const CTRL_C = '\x03';
const DETACH = '\x10\x11';

/** Prints the size of its terminal until it is interrupted. */
const SIZES = 'trap "exit 6" INT; while :; do busybox stty size; sleep 0.2; done';

requires({ root: true, dockerd: true, netns: true, cli: true })('container commands at the socket of swarmd', () => {
  const lab = useLab(NO_FIREWALL);
  let one: OneSocket;

  beforeAll(async () => {
    one = await startOneSocket(lab);
    const { docker } = one;
    const script = 'echo out; echo err >&2; exit 3';
    await docker.run(['run', ...ON_HOST, '--name', 'ended', '--label', 'kept', 'busybox', 'sh', '-c', script]);
    const stay = 'echo up >/tmp/file; sleep 10000';
    await docker.ok(['run', ...ON_HOST, '--detach', '--name', 'running', 'busybox', 'sh', '-c', stay]);
  });

  describe.each(installedClis())('with the CLI $version', ({ path, version }) => {
    let stock: DockerCli;
    let ours: DockerCli;

    beforeAll(() => {
      stock = lab.cli(path, one.engine);
      ours = lab.cli(path, one.swarmd);
    });

    it('support terminals with size, keys and exit code', async () => {
      for (const command of [
        ['run', ...ON_HOST, '--rm', '-it', 'busybox'],
        ['exec', '-it', 'running'],
      ]) {
        const ended = await ours.terminal(
          [...command, 'sh', '-c', SIZES],
          [
            ['30 100', [40, 132]],
            ['40 132', CTRL_C],
          ],
        );
        expect(ended).toMatchObject({ code: 6, left: [] });
      }
      const typed = await ours.terminal(
        ['run', ...ON_HOST, '--rm', '-it', 'busybox', 'sh', '-c', 'echo who; read x; echo "<$x>"'],
        [['who', 'me\r']],
      );
      expect(typed).toMatchObject({ code: 0, output: expect.stringContaining('<me>') });
    });

    it('detach from a terminal with its keys, and attach again', async () => {
      const name = `terminal-${version}`;
      const script = 'while read x; do echo "<$x>"; [ "$x" != end ] || exit 4; done';
      await ours.terminal(
        ['run', ...ON_HOST, '-it', '--name', name, 'busybox', 'sh', '-c', script],
        [
          ['', 'one\r'],
          ['<one>', DETACH],
        ],
      );
      expect(await ours.ok(['inspect', '--format', '{{.State.Running}}', name])).toBe('true');
      const attached = await ours.terminal(['attach', name], [['', 'end\r']]);
      expect(attached).toMatchObject({ code: 4, output: expect.stringContaining('<end>') });
      const again = await ours.terminal(['start', '--attach', '--interactive', name], [['', 'end\r']]);
      expect(again).toMatchObject({ code: 4, output: expect.stringContaining('<end>') });
      await ours.ok(['rm', name]);
    });

    it.each([
      'logs --follow ended',
      'wait ended',
      'top running -o args',
      'stats --no-stream --format {{.Name}} running',
      'cp running:/tmp/file -',
      'cp running:/nowhere -',
      'diff running',
      'ps --all --size --filter status=exited --format {{.Names}},{{.Size}}',
      'history busybox',
      'system df --format {{.Type}},{{.TotalCount}},{{.Active}},{{.Size}}',
      'events --since 24h --until 0s --filter container=ended',
      'checkpoint ls running',
      'run --rm --network host busybox nowhere',
      'exec ended true',
      'wait nobody',
      'run --rm --health-cmd true --health-start-interval 1s busybox true',
      'run --rm --annotation a=b busybox true',
      'run --rm --mac-address 02:00:00:00:00:07 busybox cat /sys/class/net/eth0/address',
      'image ls --tree',
      'volume prune --all --force',
    ])('behave as at the socket of the engine: docker %s', async (command) => {
      const args = words(command);
      const ofStock = await stock.run(args);
      expect(plain(await ours.run(args))).toEqual(plain(ofStock));
    });

    it('work with a docker context', async () => {
      await stock.ok(['context', 'create', 'town', '--docker', `host=unix://${one.swarmd.socketPath}`]);
      expect(await stock.ok(['--context', 'town', 'info', '--format', '{{.Swarm.LocalNodeState}}'])).toBe('active');
    });

    it('commit images, and prune unused objects', async () => {
      const tag = `committed:${version}`;
      await ours.ok(['commit', '--change', 'CMD ["cat", "/tmp/file"]', 'running', tag]);
      expect(await ours.ok(['run', ...ON_HOST, '--name', 'unused', tag])).toBe('up');
      await ours.ok(['network', 'create', 'unused']);
      // From API 1.42 on, only volumes without a name are pruned.
      const volume = await ours.ok(['volume', 'create']);
      const pruned = await ours.ok(['system', 'prune', '--force', '--volumes', '--filter', 'label!=kept']);
      expect(pruned).toMatch(/Deleted Containers:\n\w+\n\nDeleted Networks:\nunused\n\nDeleted Volumes:\n/);
      expect(pruned).toContain(`Deleted Volumes:\n${volume}\n`);
      expect(await ours.lines(['network', 'ls', '--format', '{{.Name}}'])).toContain('ingress');
      await ours.ok(['rmi', tag]);
    });
  });

  const builder = buildKitCli();
  it.runIf(builder !== undefined)('build with BuildKit, over upgraded connections', async () => {
    const ours = lab.cli(builder?.path ?? '', one.swarmd);
    const [context, output] = [lab.makeDirectory('context'), lab.makeDirectory('output')];
    const steps = ['COPY file /file', 'RUN --mount=type=secret,id=word cat /file /run/secrets/word >/both'];
    writeFileSync(join(context, 'Dockerfile'), ['FROM busybox', ...steps, ''].join('\n'));
    writeFileSync(join(context, 'file'), 'file ');
    writeFileSync(join(context, 'word'), 'word');
    const flags = [
      '--network',
      'none',
      '--secret',
      `id=word,src=${context}/word`,
      '--output',
      `type=local,dest=${output}`,
      context,
    ];
    const options = { env: { DOCKER_BUILDKIT: '1' }, timeoutMs: 90_000 };
    const built = await ours.run(['build', ...flags], options);
    expect(built).toMatchObject({ code: 0 });
    expect(readFileSync(join(output, 'both'), 'utf8')).toBe('file word');
  });

  it('support newer API versions than the engine, but only for the swarm', async () => {
    const { docker, engine } = await startOneSocket(lab, { engine: 'machine' });
    const { ApiVersion } = await engine.engine.json<{ ApiVersion: string }>('GET', '/version');
    // By itself the CLI takes the engine's version, and so refuses options that only newer engines have.
    expect(await docker.ok(words('version --format {{.Client.APIVersion}}'))).toBe(ApiVersion);
    const newest = { env: { DOCKER_API_VERSION: '1.50' } };
    const flags = [
      '--detach',
      '--replicas',
      '0',
      '--no-resolve-image',
      '--health-cmd',
      'true',
      '--health-start-interval',
      '2s',
    ];
    const args = ['service', 'create', ...flags, '--name', 'newer', 'busybox', 'sleep', '1000'];
    await docker.ok(args, newest);
    const interval = '{{.Spec.TaskTemplate.ContainerSpec.Healthcheck.StartInterval}}';
    expect(await docker.ok(['service', 'inspect', '--format', interval, 'newer'], newest)).toBe('2s');
    await docker.ok(['service', 'rm', 'newer'], newest);
    await docker.ok(['network', 'create', '--driver', 'overlay', '--attachable', 'open'], newest);
    for (const network of ['bridge', 'open']) {
      const { stderr } = await docker.run(['create', '--network', network, 'busybox', 'true'], newest);
      expect(stderr).toContain(`client version 1.50 is too new. Maximum supported API version is ${ApiVersion}`);
    }
    // The managers release the containers' attachments a moment later.
    await waitFor('the network to be free', async () => (await docker.run(['network', 'rm', 'open'])).code === 0);
  });

  it('need little memory for large images, even with a slow client', async () => {
    const context = lab.makeDirectory('context');
    writeFileSync(join(context, 'Dockerfile'), 'FROM busybox\nCOPY content /content\n');
    writeFileSync(join(context, 'content'), '');
    truncateSync(join(context, 'content'), LARGE_BYTES);
    const { pid } = one.swarmd.program;
    // Resets the peak memory usage. Source: proc(5).
    writeFileSync(`/proc/${pid}/clear_refs`, '5');
    const before = mostHeldBytes(pid);
    const options = { env: { DOCKER_BUILDKIT: '0' }, timeoutMs: 120_000 };
    await one.docker.ok(['build', '--tag', 'large', context], options);
    const saved = request({ socketPath: one.swarmd.socketPath, path: '/images/large/get', agent: false }).end();
    const [answer] = (await once(saved, 'response')) as [IncomingMessage];
    let length = 0;
    for await (const chunk of answer) {
      length += (chunk as Buffer).length;
      // Send other requests in between, so that the client reads more slowly than the engine writes.
      if (length < LARGE_BYTES / 10) await one.swarmd.engine.request('GET', '/_ping');
    }
    expect(length).toBeGreaterThan(LARGE_BYTES);
    expect(mostHeldBytes(pid) - before).toBeLessThan(HELD_BYTES_MAX);
    await one.docker.ok(['rmi', 'large']);
  });
});

/** Removes ages, and an error that CLI 20.10 prints when it stops waiting too early. */
function plain({ code, stdout, stderr }: CommandResult): CommandResult {
  const strip = (text: string): string =>
    text.replaceAll(/\d+ \w+ ago|About an? \w+ ago/g, 'ago').replace(/time=.*error waiting for container.*\n/, '');
  return { code, stdout: strip(stdout), stderr: strip(stderr) };
}

/** Peak memory usage of a process. */
function mostHeldBytes(pid: number): number {
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}
