import { beforeEach, describe, expect, it } from 'vitest';

import { Operator } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { operatorService } from '../../../features/operator/manager/index.js';
import { operatorWorld } from '../../../features/operator/manager/world.test-helper.js';
import { bindService } from '../../../rpc/index.js';
import { TestWorld } from '../world.test-helper.js';

const KEY = /SWMBKP-1-[A-Za-z0-9+/]{43}/;

let world: TestWorld;
let manager: Awaited<ReturnType<typeof operatorWorld>>;
beforeEach(async () => {
  world = new TestWorld();
  manager = await operatorWorld();
  const unused = (): never => {
    throw new Error('not asked for');
  };
  world.extraServices = [operatorService({ ...manager.deps, store: manager.store, security: unused, figures: unused })];
  await world.disk.makeDirectory('/home', 0o700);
  world.terminal.files.set('key', 'the secret of the house\n').set('other', 'another secret\n').set('short', 'short');
});

const names = async (): Promise<string[]> => (await world.disk.list('/home')).map(({ name }) => name);

describe('cluster backup', () => {
  it('saves with a new key that it shows once, verifies the file, and lists its content', async () => {
    const { code, out, err } = await world.run('cluster backup today');
    expect([code, err]).toEqual([0, '']);
    expect(out.replace(KEY, 'SWMBKP-1-…').replace(/\d[\d.]* (?:KiB|B)/, 'N KiB')).toMatchInlineSnapshot(`
      "File         : /home/today
      Size         : N KiB
      Checked      : every byte read back and verified
      Cluster      : cluster-1
      Root CA      : sha256:01
      Created      : 2020-01-01T00:00:00Z (just now)
      Index        : 1
      State        : complete: everything acknowledged before it began
      Made by      : node-1, version 1.2.3
      Managers     : 10.0.0.1:2377
      Objects:
        clusters   : 1
        extensions : 1
        nodes      : 1
        networks   : 1
        services   : 1
        secrets    : 1
        configs    : 1
        volumes    : 1
        resources  : 1
        tasks      : 1

      Keep this key separate from the file. It is shown only now, and without it the backup cannot be opened:

          SWMBKP-1-…
      "
    `);
    const [key = ''] = KEY.exec(out) ?? [];
    world.terminal.input = `${key}\n`;
    const checked = await world.run('cluster backup --check today');
    expect(checked.code).toBe(0);
    expect(checked.out).toContain('every byte read back and verified');
    expect(checked.out).not.toContain('SWMBKP');
  });

  it('takes its key from a file', async () => {
    expect(await world.run('cluster backup today --key-file key --json')).toMatchObject({ code: 0, err: '' });
    const { cluster, index, objects, key, basis } = JSON.parse(world.terminal.out) as Record<string, unknown>;
    expect({ cluster, index, key, basis }).toEqual({
      cluster: 'cluster-1',
      index: '1',
      key: undefined,
      basis: 'LEADER',
    });
    expect(objects).toMatchObject({ clusters: 1, tasks: 1, secrets: 1 });
    expect(await world.run('cluster backup --check today --key-file key')).toMatchObject({ code: 0 });
    expect(await world.run('cluster backup --check today --key-file other')).toMatchObject({
      code: 1,
      err: expect.stringContaining('the key or passphrase is not the one that it was made with'),
    });
  });

  it('asks twice for a passphrase, or reads it from standard input', async () => {
    world.terminal.isInputTyped = true;
    world.terminal.typed = ['a long passphrase', 'a long passphrose'];
    expect(await world.run('cluster backup today --passphrase')).toMatchObject({ code: 2 });
    world.terminal.typed = ['a long passphrase', 'a long passphrase'];
    expect(await world.run('cluster backup today --passphrase')).toMatchObject({ code: 0 });
    world.terminal.typed = ['a long passphrase'];
    expect(await world.run('cluster backup --check today')).toMatchObject({ code: 0 });
    world.terminal.isInputTyped = false;
    world.terminal.input = 'a long passphrase\n';
    expect(await world.run('cluster backup other --passphrase')).toMatchObject({ code: 0 });
    expect(await names()).toEqual(['other', 'today']);
    world.terminal.input = '';
    expect((await world.run('cluster backup --check today')).err).toContain('on standard input, or --key-file');
  });

  it('warns that the backup may be incomplete if there is no leader', async () => {
    manager.group.barrier = () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'no quorum'));
    const { code, err } = await world.run('cluster backup today --key-file key');
    expect([code, err]).toEqual([
      0,
      'note: state of one manager, no leader: changes that had not reached it are missing (index 1).\n',
    ]);
  });

  it.each([
    ['cluster backup today --key-file missing', 2, 'cannot read missing: no such file'],
    ['cluster backup today --key-file short', 2, '--key-file short: must have at least 8 characters'],
    ['cluster backup today --key-file key --passphrase', 2, 'cannot be used together'],
    ['cluster backup', 2, 'name a file for the backup'],
    ['cluster backup --check nothing --key-file key', 1, 'could not find /home/nothing'],
    ['cluster backup /nowhere/today --key-file key', 1, '/nowhere'],
  ])('refuses %s', async (command, code, text) => {
    expect(await world.run(command)).toMatchObject({ code, out: '', err: expect.stringContaining(text) });
    expect(await names()).toEqual([]);
  });

  it('never overwrites a file, and leaves none behind if the manager fails', async () => {
    await world.run('cluster backup today --key-file key');
    const before = await world.disk.readFile('/home/today');
    expect(await world.run('cluster backup today --key-file key')).toMatchObject({
      code: 1,
      err: expect.stringContaining('/home/today exists and is not overwritten'),
    });
    expect(await world.disk.readFile('/home/today')).toEqual(before);
    world.extraServices = [
      bindService(Operator, {
        async *backup() {
          yield {};
          throw new SwarmError(Code.INTERNAL, 'broken');
        },
      }),
    ];
    expect(await world.run('cluster backup second --key-file key')).toMatchObject({ code: 1 });
    expect(await names()).toEqual(['today']);
  });
});
