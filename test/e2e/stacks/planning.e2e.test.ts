import { fileURLToPath } from 'node:url';

import { beforeAll, describe, expect, it } from 'vitest';

import { runCommand, type CommandResult } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis } from '../../support/runner/requirements.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));

describe('plans, explanations and moves, with real nodes', () => {
  const lab = useLab();
  let manager: Swarmd;

  const swarmctl = (...args: readonly string[]): Promise<CommandResult> =>
    runCommand(SWARMCTL, ['-s', manager.controlSocket, ...args], { timeoutMs: 60_000 });

  const ok = async (...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await swarmctl(...args);
    if (code !== 0) throw new Error(`swarmctl ${args.join(' ')}: ${stderr}`);
    return stdout;
  };

  /** Hostnames of the running tasks, sorted. */
  const where = async (service: string): Promise<readonly string[]> => {
    const text = await ok('service', 'ps', service);
    return text
      .split('\n')
      .filter((line) => line.includes('RUNNING'))
      .flatMap((line) => /\b(manager|one|two)\b/.exec(line)?.[1] ?? [])
      .sort();
  };

  beforeAll(async () => {
    const port = await freePort();
    manager = lab.swarmd('manager');
    await manager.start();
    const addr = `127.0.0.1:${port}`;
    await manager.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr } });
    const { JoinTokens } = await manager.engine.json<{ JoinTokens: { Worker: string } }>('GET', '/swarm');
    for (const name of ['one', 'two']) {
      const listen = `127.0.0.1:${await freePort()}`;
      const args = ['--join-addr', addr, '--join-token', JoinTokens.Worker, '--listen-remote-api', listen];
      await lab.swarmd(name, { engineApi: false, args }).start();
    }
    await waitFor('three ready nodes', async () => (await ok('node', 'ls')).match(/READY/g)?.length === 3);
  });

  const command = ['--image', 'none', '--command', 'sleep,1000', '--constraint', 'node.role==worker'];

  it('a plan matches the result', async () => {
    const plan = await ok('service', 'plan', '--name', 'web', '--replicas', '2', ...command);
    expect(plan).toMatch(/slot 1: start on (one|two)\nslot 2: start on (one|two)\n/);
    expect(await ok('service', 'ls', '-q')).toBe('');
    await ok('service', 'create', '--name', 'web', '--replicas', '2', ...command);
    expect(await where('web')).toEqual(['one', 'two']);
  });

  it('a task without a suitable node is explained for each node', async () => {
    await ok('service', 'create', '--name', 'big', '--cpu-reservation', '1000', '--detach', ...command);
    const id = await waitFor('a task', async () => (await ok('service', 'ps', '-q', 'big')).trim() || undefined);
    await waitFor('the reason', async () => (await ok('task', 'why', id)).includes('no suitable node'));
    const why = await ok('task', 'why', id);
    expect(why).toMatch(/one\s+no\s+resources: needs 1000 CPUs, has \S+ free/);
    expect(why).toMatch(/manager\s+no\s+(resources|constraints): /);
    await ok('service', 'rm', 'big');
  });

  it('a drain with --wait moves tasks first, and a rebalance spreads them again', async () => {
    const drained = await swarmctl('node', 'drain', 'one', '--wait', '--timeout', '40s');
    expect(drained.code, drained.stderr).toBe(0);
    expect(drained.stderr).toContain('node one: drained');
    expect(await where('web')).toEqual(['two', 'two']);
    await ok('node', 'activate', 'one');
    expect(await ok('service', 'rebalance', 'web', '--dry-run')).toMatch(/web\.\d: two -> one\n1 move, not begun\n/);
    await ok('service', 'rebalance', 'web');
    await waitFor('an even spread', async () => (await where('web')).join() === 'one,two');
  });

  it.runIf(installedClis().length > 0)('the docker CLI shows a plan if a label requests it', async () => {
    const cli = lab.cli(installedClis()[0]?.path ?? '', manager);
    const answer = await cli.refused([
      'service',
      'create',
      '--name',
      'x',
      '--label',
      'com.swarmkit.plan=true',
      'nginx',
    ]);
    expect(answer).toContain('only planned, because of the label com.swarmkit.plan; nothing was changed');
    expect(answer).toContain('slot 1: start on');
    const update = await cli.refused([
      'service',
      'update',
      '--label-add',
      'com.swarmkit.plan=true',
      '--replicas',
      '3',
      'web',
    ]);
    expect(update).toContain('~ replicas: 2 -> 3');
    expect(await ok('service', 'ls', '-q')).not.toContain('\n\n');
  });
});
