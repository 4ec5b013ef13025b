import { describe, expect, it } from 'vitest';

import { FakeHost } from './fake-host.test-helper.js';
import type { NodeSettings } from './plan.js';
import { API_SOCKET, ENGINE_SOCKET } from './units.js';

type Goal = Partial<NodeSettings> | 'undo';

const STOP = 'systemctl stop docker.socket docker.service';
const PROCESS = { executor: 'process' } as const;
const SETUPS: readonly (readonly [string, Goal, Partial<NodeSettings>])[] = [
  ['the first setup', 'undo', {}],
  ['a setup with other flags', {}, { flags: ['--label', 'a=b'] }],
  ['a setup without Docker', 'undo', PROCESS],
  ['a change to processes', {}, PROCESS],
  ['a change to Docker', PROCESS, {}],
];

async function hostAfter(...goals: readonly Goal[]): Promise<FakeHost> {
  const host = new FakeHost();
  for (const goal of goals) expect(await host.change(goal)).toBe('');
  return host;
}

/** For each step from one goal to the other, a host that calls `act` there and at all later changes. */
async function* atEachStep(
  from: Goal,
  to: Goal,
  act: (isFirst: boolean) => void,
): AsyncGenerator<readonly [FakeHost, string]> {
  const steps: string[] = [];
  const sound = await hostAfter(from);
  sound.beforeChange = (change) => steps.push(change);
  await sound.change(to);
  expect(steps.length).toBeGreaterThan(3);
  for (const [at, step] of steps.entries()) {
    if (sound.said.includes(`${step} || true`)) continue;
    const host = await hostAfter(from);
    let count = 0;
    host.beforeChange = () => count++ >= at && act(count === at + 1);
    yield [host, step];
  }
}

function fail(isDue = true): void {
  if (isDue) throw new Error('broken');
}

describe('a setup', () => {
  it('leaves containers and units running, and those that mount the socket reach the swarm', async () => {
    expect((await hostAfter({})).state()).toMatchObject({
      api: 'swarmd.socket',
      isProxyServed: true,
      containers: new Set(['plain', 'proxy']),
      active: new Set(['app.service', 'docker.service', 'docker.socket', 'swarmd.service', 'swarmd.socket']),
    });
  });

  it('restarts the engine only when its socket moves', async () => {
    const restarts = SETUPS.map(async ([, from, to]) => (await hostAfter(from, to)).said.includes(STOP));
    expect(await Promise.all(restarts)).toEqual([true, false, false, true, true]);
  });

  it.each([{}, PROCESS])('is undone with all its processes: %j', async (wanted) => {
    const host = await hostAfter(wanted, 'undo');
    expect(host.state()).toEqual(new FakeHost().state());
    expect(host.said).toContain('systemctl kill swarmd.service || true');
    expect(host.said.some((line) => line.includes('swarmd remove-networks'))).toBe(wanted !== PROCESS);
    expect([await host.change('undo'), host.said]).toEqual(['', []]);
  });

  it.each<[Goal, Goal]>([
    ['undo', {}],
    [{}, 'undo'],
  ])('names containers that keep the old socket by live-restore: %j to %j', async (from, to) => {
    const host = await hostAfter(from);
    host.hasLiveRestore = true;
    await host.change(to);
    expect(host.said.filter((line) => line.startsWith('warning'))).toEqual([
      expect.stringContaining('run "docker restart proxy"'),
    ]);
  });

  it.each<Goal>(['undo', {}])('replaces a directory in the place of the socket, after %j', async (from) => {
    const host = await hostAfter(from);
    host.sockets.set(API_SOCKET, {});
    expect([await host.change(), host.state()['api']]).toEqual(['', 'swarmd.socket']);
  });

  it('is refused if the engine does not say which containers run', async () => {
    const host = new FakeHost();
    host.silentSocket = API_SOCKET;
    expect(await host.change()).toContain('the Docker Engine of this machine does not answer');
    expect(host.state()).toEqual(new FakeHost().state());
  });

  it('is taken back if the engine does not answer at its new socket', async () => {
    const host = new FakeHost();
    host.silentSocket = ENGINE_SOCKET;
    expect(await host.change()).toMatch(
      /engine\.sock does not answer.*journalctl --unit docker\. The setup was rolled/,
    );
    expect(host.state()).toEqual(new FakeHost().state());
  });

  it('keeps the socket of an engine that cannot be stopped', async () => {
    const host = new FakeHost();
    host.beforeChange = (change) => fail(change === STOP);
    expect(await host.change()).toContain('The rollback failed too');
    expect(host.state()).toMatchObject({ api: 'docker.socket', isProxyServed: true });
  });

  it('does not restart the engine if it cannot write a file', async () => {
    const host = new FakeHost();
    host.beforeChange = (change) => fail(change.endsWith('swarmd.conf'));
    expect(await host.change()).toContain('The setup was rolled back');
    expect(host.said).not.toContain(STOP);
  });
});

describe.each(SETUPS)('%s leaves the machine as it was', (_name, from, to) => {
  it.each([false, true])('if any step fails; live-restore: %s', async (hasLiveRestore) => {
    for await (const [host, step] of atEachStep(from, to, fail)) {
      host.hasLiveRestore = hasLiveRestore;
      const before = host.state();
      expect(await host.change(to), step).toMatch(/failed: broken\. The setup was rolled back$/);
      expect(host.state(), step).toEqual(before);
    }
  });

  it('if it is interrupted at any step', async () => {
    let user = new AbortController();
    for await (const [host, step] of atEachStep(from, to, () => user.abort(new Error('interrupted')))) {
      user = new AbortController();
      const before = host.state();
      expect(await host.change(to, user.signal), step).toMatch(/interrupted\. The setup was rolled back$/);
      expect(host.state(), step).toEqual(before);
    }
  });

  it('if swarmd does not stay up', async () => {
    const host = await hostAfter(from);
    const before = host.state();
    expect(await host.change({ ...to, flags: ['--crash'] })).toContain('swarmd does not stay up: the port is in use');
    expect(host.state()).toEqual(before);
  });
});

describe.each<readonly [string, Goal, Goal]>([...SETUPS, ['--undo', {}, 'undo']])(
  '%s, killed at any step',
  (_name, from, to) => {
    it('leaves a Docker that answers after a reboot', async () => {
      for await (const [host, step] of atEachStep(from, to, () => fail())) {
        await host.change(to);
        host.reboot();
        expect(host.state(), step).toMatchObject({ isProxyServed: true });
      }
    });

    it.each<Goal>([to, 'undo'])('is completed by %j', async (next) => {
      const { files, enabled, api, runningUnit } = (await hostAfter(next)).state();
      for await (const [host, step] of atEachStep(from, to, () => fail())) {
        await host.change(to);
        host.beforeChange = () => undefined;
        expect(await host.change(next), step).toBe('');
        expect(host.state(), step).toEqual(expect.objectContaining({ files, enabled, api, runningUnit }));
      }
    });
  },
);
