import { open } from 'node:fs/promises';

import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';

import { SILENT_LOGGER } from '../../../src/base/index.js';
import { networkPlace, type Item } from '../../../src/overlay/index.js';
import { LinuxMachine } from '../../../src/platform/network/index.js';
import { namespaceName, namespacePath } from '../../../src/platform/network/namespaces.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

const ip = async (command: string): Promise<string> => (await runCommand('ip', words(command))).stdout;

requires({ root: true, netns: true })('the devices of a network', () => {
  const machine = new LinuxMachine(SILENT_LOGGER);
  const make = (key: string, vni = 4097): Promise<void> => {
    const put: Item[] = [
      { kind: 'bridge', name: '', mac: '02:42:0a:4e:01:02' },
      { kind: 'tunnel', name: `vx-${key}`, vni, port: 4789, source: '', mtu: 1450, isEncrypted: false },
      { kind: 'uplink', name: '', bridge: 'away', gateway: '172.31.0.1', address: `172.31.1.${vni % 256}/16` },
    ];
    return machine.apply(networkPlace({ key }), { put, remove: [] });
  };
  const remove = (key: string): Promise<void> =>
    machine.apply(networkPlace({ key }), { put: [], remove: [{ kind: 'bridge', name: '' }] });

  beforeAll(() => ip('link add away up type bridge'));
  afterEach(() => Promise.all(machine.networks().map(remove)));
  afterAll(() => ip('link delete away'));

  it('take over the VXLAN number of one that an earlier run left', async () => {
    for (const key of ['left', 'next']) await make(key);
    expect(await ip(`-n ${namespaceName('next')} -br link`)).toMatch(/^vx-next\b/m);
    expect(await ip(`-n ${namespaceName('left')} -br link`)).not.toMatch(/^vx-/m);
  });

  it('are removed, although a process still uses their namespace', async () => {
    await make('held');
    await using held = await open(namespacePath('held'));
    await remove('held');
    expect(await ip('-br link')).not.toMatch(/^su-held/m);
    const inside = await runCommand('nsenter', [`--net=/proc/${process.pid}/fd/${held.fd}`, 'ip', '-br', 'link']);
    expect(inside.stdout).toMatch(/^lo /m);
    expect(inside.stdout).not.toMatch(/^vx-/m);
  });

  it('are made again after somebody has deleted their namespace', async () => {
    const remake = async (key: string, at: number): Promise<void> => {
      for (let round = 0; round < 3; round++) {
        await ip(`netns delete ${namespaceName(key)}`);
        await waitFor('the kernel to free the VXLAN number', () => make(key, 4100 + at).then(() => true));
      }
      expect(await ip(`-br link show su-${key}`)).toContain('LOWER_UP');
    };
    await Promise.all(['one', 'two', 'three'].map(remake));
  });
});
