import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';

import { beforeEach, describe, expect, it } from 'vitest';

import { NEEDS_OTHER_USERS } from '../../../src/base/needs.test-helper.js';
import { MemoryStage } from './memory-stage.js';
import type { Project } from './stage.js';

type Texts = Readonly<Record<string, string>>;

const TOOLS = ['--profile', 'tools'];

function project(mounts: string, tracked: Texts, ignored: Texts = {}, more: Partial<Project> = {}): Project {
  return {
    mounts: { web: mounts.split(' '), tool: ['conf:ro'] },
    files: new Map(Object.entries({ ...tracked, ...ignored })),
    tracked: new Set(Object.keys(tracked)),
    ...more,
  };
}

describe('a deployment', NEEDS_OTHER_USERS, () => {
  let stage: MemoryStage;

  beforeEach(async () => {
    stage = await MemoryStage.open();
    return () => stage[Symbol.dispose]();
  });

  const live = async (): Promise<Texts> => Object.fromEntries(await stage.read());
  const conflicts = (...flags: string[]) => stage.swarmctl(['stack', 'conflicts', 'shop', ...flags]);
  const idIn = (printed: string): string => /--take (\w+)/.exec(printed)?.[1] ?? '';

  it('from a clean checkout with placeholders changes no file and no task', async () => {
    const mounts = 'app.db db.json log certs:ro htpasswd:ro keys:ro large:ro';
    const large = randomBytes(2 ** 20).toString('base64');
    const ignored = { 'app.db': '\0', 'db.json': '[]', log: '', 'certs/key': 'k', htpasswd: 'h', 'keys/a': 'a', large };
    await stage.deploy(project(mounts, { 'keys/.gitkeep': '' }, ignored));
    for (const path of ['app.db', 'db.json', 'log']) await stage.write(path, 'rows');
    const before = await live();
    for (const touched of [{}, { 'app.db': '', 'db.json': '', log: '', htpasswd: '' }]) {
      const printed = await stage.deploy(
        project(mounts, { 'keys/.gitkeep': '' }, touched, { modes: new Map([['log', 0o600]]) }),
      );
      expect(printed).toMatch(/note: .\/certs\/key, .*: missing or empty in this checkout/);
      expect(printed).not.toMatch(/files:|will live in the swarm/);
    }
    expect([await live(), stage.starts]).toEqual([before, ['shop_web']]);
  });

  it('of a preview is refused if it would send a file that git ignores', async () => {
    const ignored = new Set(['conf/key']);
    const checkout = project('conf:ro', { 'conf/app.ini': 'a' }, { 'conf/key': 'k' }, { ignored });
    await expect(stage.deploy(checkout, ['--preview', '1h'])).rejects.toThrow(/files that git ignores.* conf\/key/s);
    expect(stage.starts).toEqual([]);
  });

  it('leaves data that the user has fetched or changed, until the user takes that version', async () => {
    await stage.deploy(project('db.json data', { 'data/start.db': '\0' }, { 'db.json': '[]' }));
    for (const path of ['db.json', 'data/start.db']) await stage.write(path, '[1, 2]');
    const later = project('db.json data', { 'data/start.db': '\0trial' }, { 'db.json': '[1]' });
    const printed = await stage.deploy(later);
    expect(printed.match(/^warning: \S+ was not updated/gm)?.sort()).toEqual([
      'warning: ./data/start.db was not updated',
      'warning: ./db.json was not updated',
    ]);
    expect(await live()).toEqual({ 'db.json': '[1, 2]', 'data/start.db': '[1, 2]' });
    await expect(conflicts('--take', idIn(printed), '--discard', idIn(printed))).rejects.toThrow('not both');
    await expect(conflicts('--take', 'typo')).rejects.toThrow('stack shop has no conflict typo');
    await conflicts('--take', idIn(printed.split('warning: ./db.json')[1] ?? ''));
    await conflicts('--discard', idIn(await stage.deploy(later)));
    expect(await live()).toEqual({ 'db.json': '[1]', 'data/start.db': '[1, 2]' });
    expect(await stage.deploy(later)).not.toContain('warning: ./');
    expect(await conflicts()).toMatch(/.\/db.json +the service's version +settled/);
  });

  it('that would replace what a service has written is refused, until the project has that or names it', async () => {
    await stage.deploy(project('conf', { 'conf/a': '1' }));
    await stage.write('conf/a', 'live');
    await stage.deploy(project('conf', { 'conf/a': '1', 'conf/b': '1' }));
    const refusal = /\.\/conf\/a was changed by a service[^]*--lose \.\/conf\/a@/;
    await expect(stage.deploy(project('conf', { 'conf/a': '2' }))).rejects.toThrow(refusal);
    await stage.deploy(project('conf', { 'conf/a': 'live' }));
    await expect(stage.rollBack(1)).rejects.toThrow(refusal);
    expect(await live()).toEqual({ 'conf/a': 'live' });
    expect(await stage.rollBack(1, ['--lose', 'PRINTED'])).toContain('./conf/a was replaced');
  });

  it('that would not send an edit is refused, until the project says whether the file is data', async () => {
    await stage.deploy(project('conf', {}, { 'conf/a': '1' }));
    const edited = (settings?: object) =>
      stage.deploy(project('conf', {}, { 'conf/a': '2' }, settings && { settings }));
    await expect(edited()).rejects.toThrow(/\.\/conf\/a has changed, but[^]*--lose \.\/conf\/a@/);
    await edited({ './conf/a': { send: 'once' } });
    expect(await live()).toEqual({ 'conf/a': '1' });
    await edited({ './conf/a': { send: 'always' } });
    expect(await live()).toEqual({ 'conf/a': '2' });
  });

  it.each([{ 'data/new': '1' }, { 'data/app.log': '2' }, { 'data/a': '2', 'data/rows': '\0' }])(
    'only notes what a run on this machine may have written: %o',
    async (written) => {
      const first = { 'data/a': '1', 'data/app.log': '1' };
      await stage.deploy(project('data', {}, first));
      expect(await stage.deploy(project('data', {}, { ...first, ...written }))).toContain('not sent, because');
    },
  );

  it.each(['certs:ro', 'app.ini'])('is refused if neither the checkout nor the stack has %s', async (mount) => {
    await expect(stage.deploy(project(mount, {}))).rejects.toThrow('would get an empty folder');
    await stage.deploy(project('uploads conf.d', {}));
  });

  it('does not take data for a setting because git begins to track it, but for send: always', async () => {
    await stage.deploy(project('data', {}, { 'data/rows': '1' }));
    await stage.write('data/rows', 'live');
    for (const rows of ['2', '3']) await stage.deploy(project('data', { 'data/rows': rows }));
    expect(await live()).toEqual({ 'data/rows': 'live' });
    const settings = { './data/rows': { send: 'always' } };
    expect(await stage.deploy(project('data', {}, { 'data/rows': '4' }, { settings }))).toContain('rows was replaced');
    expect(await live()).toEqual({ 'data/rows': '4' });
  });

  it.each([false, true])(
    'keeps a file that git no longer tracks (after the removal of its service: %s)',
    async (isRemoved) => {
      await stage.deploy(project('conf', { 'conf/a': '1', 'conf/keys': 'k', 'conf/gone': 'g' }));
      if (isRemoved) await stage.swarmctl(['service', 'rm', 'shop_web']);
      await stage.deploy(project('conf', { 'conf/a': '1' }, { 'conf/keys': 'k' }));
      await stage.deploy(project('conf', { 'conf/a': '2' }));
      expect(await live()).toEqual({ 'conf/a': '2', 'conf/keys': 'k' });
    },
  );

  it.each([{}, { 'certs/empty': '' }])(
    'removes an ignored read-only file on the advice of its note (%o)',
    async (more) => {
      const tracked = { 'certs/ca': 'c', ...more };
      await stage.deploy(project('certs:ro', tracked, { 'certs/key': 'k' }));
      expect(await stage.deploy(project('certs:ro', tracked))).toContain('{ PATH: { send: never } }');
      const printed = await stage.deploy(
        project('certs:ro', tracked, {}, { settings: { './certs/key': { send: 'never' } } }),
      );
      expect(printed).toContain('  - ./certs/key');
      expect(printed).not.toContain('note');
      expect(await live()).toEqual(tracked);
    },
  );

  it.each(['certs:ro', 'certs'])(
    'carries an ignored file along when its configs become the volume of %s',
    async (mount) => {
      await stage.deploy(project('certs:ro', {}, { 'certs/key': 'k' }));
      const many = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`certs/${at}`, 'a']));
      await stage.deploy(project(mount, many));
      expect(await live()).toEqual({ ...many, 'certs/key': 'k' });
    },
  );

  it('is not undone by a service that was left behind, but by the rollback of a service', async () => {
    const [first, second] = [{ 'conf/a': '1' }, { 'conf/a': '2', 'conf/b': '2' }];
    await stage.deploy(project('conf', first), TOOLS);
    await stage.deploy(project('conf', second));
    await stage.restart('tool');
    expect(await live()).toEqual(second);
    await stage.swarmctl('service rollback shop_web --detach'.split(' '));
    await stage.swarmctl('service restart shop_tool --detach'.split(' '));
    expect(await live()).toEqual(first);
    await stage.deploy(project('conf', second));
    expect(await live()).toEqual(second);
  });

  it('and a rollback list their files, with a count after the first few', async () => {
    await stage.deploy(project('conf ro:ro', { 'conf/a': '1', 'conf/old': '1', ro: '1' }));
    const added = Object.fromEntries(Array.from({ length: 7 }, (_, at) => [`conf/${at}`, 'a']));
    const printed = await stage.deploy(project('conf ro:ro', { 'conf/a': '2', ro: '2', ...added }));
    expect(printed).toContain('  + ./conf/4\n  + and 2 more\n  ~ ./conf/a\n  ~ ./ro\n  - ./conf/old\n');
    expect(printed).not.toMatch(/secret|\.swarmkit/);
    expect(await stage.rollBack(1)).toContain('files:\n  + ./conf/old\n  ~ ./conf/a\n  - ./conf/0\n');
  });

  it('names unsent files, with advice that covers no setting and sends no database', async () => {
    await stage.deploy(project('conf pg', { 'conf/a': '1' }));
    const printed = await stage.deploy(project('conf pg', { 'conf/a': '1' }, { 'conf/debug.log': 'x' }));
    expect(printed).toMatch(/note: .\/conf\/debug.log: not sent.*\{ .\/conf\/debug.log: \{ send: once \} \}/);
    const settings = { './conf/debug.log': { send: 'once' } };
    const ignored = { 'conf/debug.log': 'x', 'pg/PG_VERSION': '17', 'pg/base/1': '\0' };
    const later = await stage.deploy(project('conf pg', { 'conf/a': '2' }, ignored, { settings }));
    expect(later).toContain('note: ./pg/PG_VERSION, ./pg/base/1: not sent');
    expect(later).not.toContain('always');
    expect(await live()).toEqual({ 'conf/a': '2' });
  });

  it('mounts an empty file for one that is never sent', async () => {
    await stage.deploy(project('app.db', {}, { 'app.db': '\0' }, { settings: { './app.db': { send: 'never' } } }));
    expect(await live()).toEqual({ 'app.db': '' });
  });

  it('creates a folder that a later commit keeps with a placeholder', async () => {
    const first = { 'storage/logs/.gitignore': '*' };
    for (const _ of [1, 2]) await stage.deploy(project('storage', first));
    expect(stage.starts).toHaveLength(1);
    expect(await stage.deploy(project('storage', { ...first, 'storage/cache/.gitignore': '*' }))).toContain(
      '+ ./storage/cache/',
    );
    expect(statSync(stage.livePath('storage/cache')).isDirectory()).toBe(true);
  });
});
