import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { beforeAll, describe, expect, it } from 'vitest';

import { CsiPlugin } from '../../support/engines/csi-plugin.js';
import { runCommand, type DockerCli } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { requires, volumeCli } from '../../support/runner/requirements.js';
import { BRISK, converged, nodeIs, tasksOf } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));

/** The fields of a volume that these tests need. */
interface VolumeView {
  readonly ClusterVolume: {
    readonly ID: string;
    readonly Spec: { readonly Availability: string };
    readonly PublishStatus?: readonly { readonly NodeID: string; readonly State: string }[];
    readonly Info?: { readonly VolumeID: string; readonly CapacityBytes: number };
  };
}

const CLI = volumeCli()?.path ?? '';

/** Image and command of a task that appends a line to a file in its volume, then sleeps. */
const writer = (target = '/data'): readonly string[] => [
  'any',
  'sh',
  '-c',
  `echo "$HOSTNAME" >> "$SWARM_VOLUMES_DIR${target}/lines"; exec sleep 1000`,
];

requires({ volumeCli: true })('cluster volumes', () => {
  const lab = useLab();
  let docker: DockerCli;
  let root: string;
  let manager: Swarmd;
  const plugins = new Map<string, CsiPlugin>();
  const workers = new Map<string, Swarmd>();

  const plugin = (node: string): CsiPlugin => {
    const found = plugins.get(node);
    if (found === undefined) throw new Error(`no plugin on ${node}`);
    return found;
  };
  const startPlugin = async (node: string): Promise<CsiPlugin> => {
    const made = new CsiPlugin(lab, node, root);
    plugins.set(node, made);
    await made.start();
    return made;
  };

  beforeAll(async () => {
    root = lab.makeDirectory('root');
    manager = lab.swarmd('m', { args: [...(await startPlugin('m')).flags] });
    await manager.start();
    docker = lab.cli(CLI, manager);
    const initFlags = await lab.initFlags();
    await docker.ok(['swarm', 'init', '--availability', 'drain', ...initFlags]);
    const token = await docker.ok(['swarm', 'join-token', '-q', 'worker']);
    for (const name of ['w1', 'w2']) {
      const listen = `127.0.0.1:${await freePort()}`;
      const join = ['--join-addr', initFlags.at(-1) ?? '', '--join-token', token, '--listen-remote-api', listen];
      const worker = lab.swarmd(name, { engineApi: false, args: [...join, ...(await startPlugin(name)).flags] });
      workers.set(name, worker);
      await worker.start();
      await nodeIs(docker, name, 'Ready');
    }
  });

  const create = (name: string, flags: readonly string[] = []): Promise<string> =>
    docker.ok([
      'volume',
      'create',
      '--driver',
      'hostpath',
      '--type',
      'mount',
      '--scope',
      'single',
      '--sharing',
      'none',
      ...flags,
      name,
    ]);
  const inspect = async (name: string): Promise<VolumeView> =>
    (await docker.json<readonly [VolumeView]>(['volume', 'inspect', name]))[0];
  const states = async (name: string): Promise<readonly string[]> =>
    ((await inspect(name)).ClusterVolume.PublishStatus ?? []).map(({ State }) => State);
  const made = (name: string) =>
    waitFor(`volume ${name} to be made`, async () => (await inspect(name)).ClusterVolume.Info?.VolumeID);
  const released = (name: string) =>
    waitFor(`volume ${name} to be free`, async () => (await states(name)).length === 0);
  const gone = (name: string) =>
    waitFor(`volume ${name} to be gone`, async () => (await docker.run(['volume', 'inspect', name])).code === 1);
  const service = (name: string, source: string, flags: readonly string[] = [], command = writer()): Promise<string> =>
    docker.ok([
      'service',
      'create',
      '--detach',
      '--name',
      name,
      ...BRISK,
      '--restart-delay',
      '100ms',
      '--mount',
      `type=cluster,source=${source},target=/data`,
      ...flags,
      ...command,
    ]);
  const lines = (name: string): readonly string[] => {
    const path = `${root}/vol-${name}/lines`;
    return existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : [];
  };

  it('are created by the plugin, listed and inspected', async () => {
    expect(await create('one', ['--required-bytes', '1024', '--label', 'a=b', '--group', 'g'])).toBe('one');
    await made('one');
    const { ClusterVolume } = await inspect('one');
    expect(ClusterVolume).toMatchObject({
      Spec: { Group: 'g', AccessMode: { Scope: 'single', Sharing: 'none', MountVolume: {} }, Availability: 'active' },
      Info: { VolumeID: 'vol-one', CapacityBytes: 1024 },
    });
    expect(await docker.ok(['volume', 'ls', '--cluster'])).toMatch(/\none +g +hostpath +active +created$/);
    expect(await docker.refused(['volume', 'create', '--driver', 'hostpath', '--type', 'mount', 'one'])).toContain(
      'name conflicts with an existing object',
    );
    const { stdout } = await runCommand(SWARMCTL, ['-s', manager.controlSocket, 'volume', 'ls']);
    expect(stdout).toMatch(/one +g +hostpath +active +created/);
  });

  it('are mounted before the task runs, and keep their data on another node', async () => {
    await service('writer', 'one', ['--constraint', 'node.hostname==w1']);
    await converged(docker, 'writer', 1);
    await waitFor('the first line', () => lines('one').length === 1);
    expect(await states('one')).toEqual(['published']);
    expect(plugin('w1').callsAbout('vol-one').slice(-2)).toEqual(['NodeStageVolume w1', 'NodePublishVolume w1']);
    await docker.ok([
      'service',
      'update',
      '--detach',
      '--constraint-rm',
      'node.hostname==w1',
      '--constraint-add',
      'node.hostname==w2',
      'writer',
    ]);
    await waitFor('the second line', () => lines('one').length === 2);
    const [running] = await converged(docker, 'writer', 1);
    expect(running?.Node).toBe('w2');
    expect(plugin('w1').callsAbout('vol-one').slice(-2)).toEqual(['NodeUnpublishVolume w1', 'NodeUnstageVolume w1']);
    // The volume was never attached to both nodes: there is exactly one call per step.
    const attached = plugin('m')
      .callsAbout('vol-one')
      .filter((call) => call.startsWith('Controller'));
    expect(attached).toEqual([
      'ControllerPublishVolume w1',
      'ControllerUnpublishVolume w1',
      'ControllerPublishVolume w2',
    ]);
  });

  it('are not deleted while in use', async () => {
    expect(await docker.refused(['volume', 'rm', 'one'])).toContain('volume is still in use');
    expect((await tasksOf(docker, 'writer'))[0]?.CurrentState).toMatch(/^Running/);
  });

  it('are taken from their tasks by a drain, and returned when they are active again', async () => {
    await docker.ok(['volume', 'update', '--availability', 'drain', 'one']);
    await released('one');
    await waitFor('a task that waits', async () => {
      const waiting = (await tasksOf(docker, 'writer')).find(({ CurrentState }) => CurrentState.startsWith('Pending'));
      return waiting?.Error.includes('cannot fulfill requested CSI volume mounts');
    });
    expect((await inspect('one')).ClusterVolume.Spec.Availability).toBe('drain');
    const { code, stderr } = await runCommand(SWARMCTL, ['-s', manager.controlSocket, 'volume', 'activate', 'one']);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    await converged(docker, 'writer', 1);
    await waitFor('the third line', () => lines('one').length === 3);
  });

  it('are deleted with their data when nobody uses them', async () => {
    await docker.ok(['service', 'rm', 'writer']);
    await released('one');
    await docker.ok(['volume', 'rm', 'one']);
    await gone('one');
    expect(existsSync(`${root}/vol-one`)).toBe(false);
  });

  it('of a group serve one task each, and the plugin receives their secrets', async () => {
    await docker.ok(['secret', 'create', 'pw', '-'], { stdin: 'swordfish' });
    for (const name of ['g1', 'g2'])
      await create(name, ['--group', 'pair', '--secret', `password=${await secretId()}`]);
    await Promise.all([made('g1'), made('g2')]);
    await service('pairs', 'group:pair', ['--replicas', '3']);
    await runningAtLast('pairs', 2);
    expect([lines('g1').length, lines('g2').length]).toEqual([1, 1]);
    expect(
      plugin('m')
        .calls()
        .find(({ method, volume }) => method === 'CreateVolume' && volume === 'g1')?.secrets,
    ).toEqual({
      password: 'swordfish',
    });
    await docker.ok(['service', 'rm', 'pairs']);
    await Promise.all([released('g1'), released('g2')]);
  });

  const secretId = (): Promise<string> => docker.ok(['secret', 'inspect', '--format', '{{.ID}}', 'pw']);
  /** Waits until this many tasks are running, regardless of the others. */
  const runningAtLast = (name: string, count: number) =>
    waitFor(`${count} running tasks of ${name}`, async () => {
      const running = (await tasksOf(docker, name)).filter(({ CurrentState }) => CurrentState.startsWith('Running'));
      return running.length === count;
    });

  it('recover from plugins that fail, hang or restart', async () => {
    plugin('m').spoil({ CreateVolume: 'fail-after' });
    await create('hard');
    await waitFor('a failed attempt', () => plugin('m').callsAbout('hard').length > 1);
    plugin('m').spoil(undefined);
    await made('hard');
    plugin('w1').spoil({ NodeStageVolume: 'fail', NodePublishVolume: 'hang' });
    await service('hardy', 'hard', ['--constraint', 'node.hostname==w1']);
    await waitFor('a failed attempt', () => plugin('w1').callsAbout('vol-hard').length > 1);
    plugin('w1').spoil({ NodePublishVolume: 'hang' });
    await waitFor('an attempt that hangs', () => plugin('w1').callsAbout('vol-hard').includes('NodePublishVolume w1'));
    expect(lines('hard')).toEqual([]);
    // Killing the plugin ends its calls.
    await plugin('w1').program.kill();
    plugin('w1').spoil(undefined);
    await plugin('w1').start();
    await converged(docker, 'hardy', 1);
    await waitFor('a line', () => lines('hard').length === 1);
    await plugin('w1').program.kill();
    await docker.ok(['service', 'rm', 'hardy']);
    await waitFor('the node to be asked', async () => (await states('hard')).includes('pending-node-unpublish'));
    await plugin('w1').start();
    await released('hard');
  });

  it('stay mounted while the agent and the manager restart', async () => {
    await service('lasting', 'hard', ['--constraint', 'node.hostname==w1']);
    await converged(docker, 'lasting', 1);
    const before = lines('hard').length;
    const worker = workers.get('w1');
    if (worker === undefined) throw new Error('no w1');
    await worker.kill();
    await manager.kill();
    await manager.startActive();
    await worker.start();
    await nodeIs(docker, 'w1', 'Ready');
    await converged(docker, 'lasting', 1);
    expect(lines('hard').length).toBe(before);
    expect(await states('hard')).toEqual(['published']);
    await docker.ok(['service', 'rm', 'lasting']);
    await released('hard');
    expect(plugin('w1').callsAbout('vol-hard').slice(-2)).toEqual(['NodeUnpublishVolume w1', 'NodeUnstageVolume w1']);
  });

  it('can be removed by force, and are refused with a reason', async () => {
    await docker.ok(['volume', 'rm', '--force', 'hard']);
    expect(await docker.refused(['volume', 'inspect', 'hard'])).toContain('volume hard not found');
    expect(existsSync(`${root}/vol-hard`)).toBe(true);
    await docker.ok(['volume', 'create', '--driver', 'none', '--type', 'mount', 'lost']);
    await waitFor('the reason', () => manager.logged(/no such csi plugin/).length > 0);
    await docker.ok(['volume', 'rm', '--force', 'lost']);
    const missing = await docker.refused([
      'volume',
      'create',
      '--driver',
      'hostpath',
      '--type',
      'mount',
      '--secret',
      'a=nope',
      'x',
    ]);
    expect(missing).toContain('secret not found: nope');
  });

  it('are unpublished by a node that leaves', async () => {
    await create('left');
    await docker.ok(['node', 'update', '--availability', 'active', 'm']);
    await service('leaver', 'left', ['--constraint', 'node.hostname==m']);
    await converged(docker, 'leaver', 1);
    await docker.ok(['swarm', 'leave', '--force']);
    expect(plugin('m').callsAbout('vol-left').slice(-2)).toEqual(['NodeUnpublishVolume m', 'NodeUnstageVolume m']);
  });
});

describe('plugins of a daemon', () => {
  const lab = useLab();

  it('require a name and a socket', async () => {
    const swarmd = lab.swarmd('bad', { args: ['--csi-plugin', 'hostpath'] });
    swarmd.program.start();
    expect(await swarmd.program.end()).toBe(1);
    expect(swarmd.program.output).toContain('--csi-plugin hostpath: write NAME=unix:///path/of/csi.sock');
  });
});
