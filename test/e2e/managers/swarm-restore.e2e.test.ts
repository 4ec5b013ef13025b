import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

import { beforeAll, describe, expect, it } from 'vitest';

import { runCommand, type CommandResult, type DockerCli } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab, type Lab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { containersOf, nodeIs, nodes, runningTasks } from '../../support/lab/swarm.js';
import { Swarmd } from '../../support/lab/swarmd.js';
import { HOST_NETWORK_ONLY } from '../../support/lab/test-swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));

/** Time for a lost node to be marked as down. Only then are its tasks rescheduled. */
const NODE_DOWN = { timeoutMs: 120_000 };

/** Findings of the doctor that other programs on this machine may cause. */
const OF_BUSY_MACHINES: readonly string[] = ['slow-disk', 'held-up', 'node-disk-full'];

function swarmctl({ controlSocket }: Swarmd, ...args: readonly string[]): Promise<CommandResult> {
  return runCommand(SWARMCTL, ['--socket', controlSocket, ...args], HEAVY);
}

/** Creates a backup. Returns the backup file and the key file. */
async function backup(lab: Lab, manager: Swarmd): Promise<{ readonly file: string; readonly keyFile: string }> {
  const directory = lab.makeDirectory('backup');
  const [file, keyFile] = [`${directory}/swarm.backup`, `${directory}/key`];
  writeFileSync(keyFile, 'the passphrase of these tests\n', { mode: 0o600 });
  const { code, stderr } = await swarmctl(manager, 'cluster', 'backup', file, '--key-file', keyFile);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return { file, keyFile };
}

function restoreArgs(saved: { readonly file: string; readonly keyFile: string }, addr: string): readonly string[] {
  const restore = ['--restore', saved.file, '--restore-key-file', saved.keyFile];
  return [...restore, '--listen-remote-api', addr, '--advertise-remote-api', addr];
}

async function init(manager: Swarmd, addr: string, spec: object = {}): Promise<void> {
  await manager.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr, Spec: spec } });
}

describe('a swarm whose only manager is lost', () => {
  const lab = useLab();
  let manager: Swarmd;
  let saved: { readonly file: string; readonly keyFile: string };
  let restored: Swarmd;
  let before: Readonly<Record<string, unknown>>;
  let oldNodeId: string;

  /** The visible state of the cluster. */
  const seen = async ({ engine }: Swarmd): Promise<Readonly<Record<string, unknown>>> => {
    const list = async (path: string): Promise<unknown> =>
      (await engine.json<readonly Record<string, unknown>[]>('GET', path)).map(({ ID, Id, Version, Spec, Name }) => ({
        ID: ID ?? Id,
        Version,
        Spec,
        Name,
      }));
    const { JoinTokens, ID } = await engine.json<Record<string, unknown>>('GET', '/swarm');
    return {
      ID,
      JoinTokens,
      services: await list('/services'),
      secrets: await list('/secrets'),
      configs: await list('/configs'),
      networks: await list('/networks?filters={"driver":["overlay"]}'),
    };
  };
  const running = async ({ engine }: Swarmd): Promise<readonly { readonly NodeID: string }[]> => {
    const tasks = await engine.json<readonly { NodeID: string; DesiredState: string; Status: { State: string } }[]>(
      'GET',
      '/tasks',
    );
    return tasks.filter(({ DesiredState, Status }) => DesiredState === 'running' && Status.State === 'running');
  };

  beforeAll(async () => {
    manager = lab.swarmd('lost');
    await manager.start();
    // A short heartbeat period, so that the restored swarm soon marks the lost manager as down.
    await init(manager, `127.0.0.1:${await freePort()}`, { Dispatcher: { HeartbeatPeriod: 2_000_000_000 } });
    const { engine } = manager;
    const post = (path: string, body: object): Promise<{ ID: string }> => engine.json('POST', path, { body });
    const secret = await post('/secrets/create', { Name: 'password', Data: 'czNjcmV0' });
    const config = await post('/configs/create', { Name: 'settings', Data: 'Y29uZmln' });
    const file = (Name: string): object => ({ Name, UID: '0', GID: '0', Mode: 0o400 });
    await post('/services/create', {
      Name: 'web',
      Labels: { kept: 'yes' },
      TaskTemplate: {
        ContainerSpec: {
          Image: 'none',
          Command: ['sleep', '1000'],
          Secrets: [{ SecretID: secret.ID, SecretName: 'password', File: file('password') }],
          Configs: [{ ConfigID: config.ID, ConfigName: 'settings', File: file('settings') }],
        },
      },
      Mode: { Replicated: { Replicas: 2 } },
    });
    await post('/services/create', {
      Name: 'idle',
      TaskTemplate: { ContainerSpec: { Image: 'none', Command: ['true'] } },
      Mode: { Replicated: { Replicas: 0 } },
    });
    await waitFor('the service to run', async () => (await running(manager)).length === 2);
    oldNodeId = (await running(manager))[0]?.NodeID ?? '';
  });

  it('is backed up while it runs', async () => {
    before = await seen(manager);
    saved = await backup(lab, manager);
    const bytes = readFileSync(saved.file);
    expect(bytes.includes('s3cret')).toBe(false);
    const { code, stdout } = await runCommand(SWARMCTL, [
      'cluster',
      'backup',
      '--check',
      saved.file,
      '--key-file',
      saved.keyFile,
      '--json',
    ]);
    expect(code).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({
      cluster: before['ID'],
      basis: 'LEADER',
      objects: { clusters: 1, services: 2, secrets: 1, configs: 1, nodes: 1 },
    });
  });

  it('is not restored from a damaged backup, with a wrong key or over existing state', async () => {
    const directory = lab.makeDirectory('bad');
    const addr = `127.0.0.1:${await freePort()}`;
    const good = readFileSync(saved.file);
    const variant = (name: string, bytes: Uint8Array): { file: string; keyFile: string } => {
      writeFileSync(`${directory}/${name}`, bytes);
      return { file: `${directory}/${name}`, keyFile: saved.keyFile };
    };
    const flipped = Buffer.from(good);
    flipped.writeUInt8(good.readUInt8(good.length - 30) ^ 1, good.length - 30);
    writeFileSync(`${directory}/wrong`, 'another passphrase');
    for (const [which, text] of [
      [variant('cut', good.subarray(0, -100)), /is damaged at offset \d+: /],
      [variant('flipped', flipped), /is damaged at offset \d+: piece \d+ was changed/],
      [variant('empty', Buffer.alloc(0)), /is not a backup of a swarm/],
      [{ ...saved, keyFile: `${directory}/wrong` }, /the key or passphrase is not the one that it was made with/],
    ] as const) {
      const swarmd = lab.swarmd('refused', { args: restoreArgs(which, addr) });
      swarmd.program.start();
      expect(await swarmd.program.end()).toBe(1);
      expect(swarmd.program.output).toMatch(text);
    }
    const used = new Swarmd({
      name: 'used',
      directory: dirname(manager.stateDir),
      args: restoreArgs(saved, addr),
    });
    lab.keep(used.program).start();
    expect(await used.program.end()).toBe(1);
    expect(used.program.output).toContain('is not empty');
  });

  it('is restored at another address with all its objects', async () => {
    await manager.kill();
    rmSync(manager.stateDir, { recursive: true });
    restored = lab.swarmd('restored', { args: restoreArgs(saved, `127.0.0.1:${await freePort()}`) });
    await restored.startActive();
    expect(await seen(restored)).toEqual(before);
    const [config] = await restored.engine.json<readonly { Spec?: unknown }[]>('GET', '/configs');
    expect(config?.Spec).toMatchObject({ Name: 'settings', Data: 'Y29uZmln' });
    await waitFor(
      'the services to run on the restored manager',
      async () => {
        const tasks = await running(restored);
        return tasks.length === 2 && tasks.every(({ NodeID }) => NodeID !== oldNodeId);
      },
      NODE_DOWN,
    );
  });

  it('reports the lost node until it is removed', async () => {
    const ill = await swarmctl(restored, 'cluster', 'doctor');
    expect(ill).toMatchObject({ code: 1, stderr: '' });
    expect(ill.stdout).toContain('WARNING: node lost is');
    const removed = await restored.engine.request('DELETE', `/nodes/${oldNodeId}`);
    expect(removed.status).toBe(200);
    const well = await swarmctl(restored, 'cluster', 'doctor', '--verbose');
    expect(well.stdout).toContain('Note: 1 manager: losing it stops the swarm');
    expect(well.stdout).toMatch(/ swarmctl -s \S+ cluster backup --to restic.env --recovery-file FILE\n/);
    const { code, stdout } = await swarmctl(restored, 'cluster', 'doctor', '--json');
    const { healthy, findings, examination } = JSON.parse(stdout) as {
      healthy: boolean;
      findings: readonly { severity: string; code: string }[];
      examination: { self: Record<string, unknown> };
    };
    const worries = findings.filter(({ severity }) => severity !== 'note').map((finding) => finding.code);
    expect(worries.filter((worry) => !OF_BUSY_MACHINES.includes(worry))).toEqual([]);
    expect({ code, healthy }).toEqual(worries.length === 0 ? { code: 0, healthy: true } : { code: 1, healthy: false });
    expect(examination.self).toMatchObject({ role: 'leader', lockedAtRest: false, nodes: { total: 1, notReady: 0 } });
    expect(Number(examination.self['diskSyncs'])).toBeGreaterThan(0);
    expect(Number(examination.self['diskFreeBytes'])).toBeGreaterThan(0);
  });

  it('restarts without --restore, and refuses to start with it', async () => {
    await restored.stop();
    restored.program.start();
    expect(await restored.program.end()).toBe(1);
    expect(restored.program.output).toContain('to start from what is there, leave out --restore');
    const again = new Swarmd({ name: 'again', directory: dirname(restored.stateDir) });
    lab.keep(again.program);
    await again.startActive();
    expect(await seen(again)).toMatchObject({ ID: before['ID'], JoinTokens: before['JoinTokens'] });
    await waitFor('the service to run', async () => (await running(again)).length === 2);
  });

  it('cannot be examined without a manager', async () => {
    const nobody = await runCommand(SWARMCTL, ['--socket', `${lab.directory}/nobody.sock`, 'cluster', 'doctor']);
    expect(nobody).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining('no manager listens') });
  });
});

describe('a locked swarm', () => {
  const lab = useLab();

  it('needs the same unlock key after it was restored', async () => {
    const manager = lab.swarmd('locked');
    await manager.start();
    await init(manager, `127.0.0.1:${await freePort()}`, { EncryptionConfig: { AutoLockManagers: true } });
    const { UnlockKey } = await manager.engine.json<{ UnlockKey: string }>('GET', '/swarm/unlockkey');
    const saved = await backup(lab, manager);
    await manager.kill();
    const addr = `127.0.0.1:${await freePort()}`;
    const restored = lab.swarmd('unlocked', { engineApi: false, args: restoreArgs(saved, addr) });
    // The first start after the restore knows the key from the backup.
    await restored.start();
    expect(restored.program.output).toContain('the next start needs its unlock key');
    await restored.stop();
    const directory = dirname(restored.stateDir);
    const args = ['--listen-remote-api', addr, '--advertise-remote-api', addr];
    const locked = new Swarmd({ name: 'locked-again', directory, engineApi: false, args });
    lab.keep(locked.program).start();
    expect(await locked.program.end()).toBe(1);
    expect(locked.program.output).toContain('node is locked');
    const unlocked = new Swarmd({
      name: 'with-key',
      directory,
      engineApi: false,
      args: [...args, '--unlock-key', UnlockKey],
    });
    lab.keep(unlocked.program);
    await unlocked.start();
    expect((await swarmctl(unlocked, 'cluster', 'unlock-key', '-q')).stdout.trim()).toBe(UnlockKey);
    expect((await swarmctl(unlocked, 'cluster', 'doctor', '--verbose')).stdout).toContain(
      'managers have autolock enabled',
    );
    await waitFor(
      'the lost manager to be a finding',
      async () => (await swarmctl(unlocked, 'cluster', 'doctor')).code === 1,
      NODE_DOWN,
    );
    await unlocked.stop();
    // With the Engine API, the user must unlock the manager.
    const engine = lab.swarmd('engine', { args: restoreArgs(saved, addr) });
    await engine.start();
    await waitFor('it to be locked', async () => (await engine.swarmState()) === 'locked');
    await engine.engine.json('POST', '/swarm/unlock', { body: { UnlockKey }, timeoutMs: 30_000 });
    expect(await engine.swarmState()).toBe('active');
  });
});

requires({ root: true, dockerd: true, netns: true, cli: true })('a stock worker of a lost manager', () => {
  const lab = useLab(HOST_NETWORK_ONLY);
  const cliPath = installedClis()[0]?.path ?? '';

  it('reconnects to the manager restored at the same address, and keeps its container', async () => {
    const network = await lab.network();
    const manager = lab.swarmd('lost');
    await manager.start();
    const addr = `${network.address}:${await freePort(network.address)}`;
    await init(manager, addr);
    let docker: DockerCli = lab.cli(cliPath, manager);
    const namespace = await network.namespace();
    const dockerd = await lab.dockerd('worker', { netns: namespace.name });
    const worker = lab.cli(cliPath, dockerd);
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    await worker.ok(['swarm', 'join', '--token', token, addr]);
    const create = ['service', 'create', '--detach', '--network', 'host', '--constraint'];
    await docker.ok([...create, 'node.role==worker', '--name', 'steady', 'busybox', 'sleep', '1000']);
    await waitFor('the service to run', async () => (await runningTasks(docker, 'steady')).length === 1);
    const life = async (): Promise<string> => {
      const [container] = await containersOf(worker, 'steady');
      return worker.ok(['inspect', '--format', '{{.Id}} {{.State.StartedAt}} {{.State.Pid}}', container?.ID ?? '']);
    };
    const lived = await life();
    const saved = await backup(lab, manager);
    const services = await docker.ok(['service', 'ls']);
    await manager.kill();
    rmSync(manager.stateDir, { recursive: true });
    const restored = lab.swarmd('restored', { args: restoreArgs(saved, addr) });
    await restored.startActive();
    docker = lab.cli(cliPath, restored);
    expect(await docker.ok(['service', 'ls'])).toBe(services);
    // The new manager has a new node id. The worker keeps its id.
    await waitFor('three nodes', async () => (await nodes(docker)).length === 3);
    await nodeIs(docker, 'worker', 'Ready', NODE_DOWN);
    await waitFor('the worker to report', async () => (await runningTasks(docker, 'steady')).length === 1);
    await docker.ok([...create, 'node.hostname==worker', '--name', 'more', 'busybox', 'sleep', '1000']);
    await waitFor('a new service to run there', async () => (await runningTasks(docker, 'more')).length === 1);
    expect(await life()).toBe(lived);
  });
});
