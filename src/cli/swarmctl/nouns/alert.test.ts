import { describe, expect, it } from 'vitest';

import { AlertWorld, HOOK, withTarget } from '../../../features/alerts/manager/world.test-helper.js';

describe('swarmctl alert', () => {
  it.each([
    ['a byte-order mark and CRLF', `\ufeff${HOOK}\r\n\r\n`],
    ['UTF-16', Buffer.from(`\ufeff${HOOK}\r\n`, 'utf16le')],
    ['big-endian UTF-16', Buffer.from(`\ufeff${HOOK}`, 'utf16le').swap16()],
    ['quotes', `"${HOOK}" \r\n`],
  ])('reads a URL file with %s', async (_what, file) => {
    const world = new AlertWorld();
    await world.add('ops', file);
    expect(await world.run('alert test ops')).toMatchObject({ code: 0 });
    expect(world.receivers.posts).toMatchObject([{ url: HOOK }]);
  });

  it.each([
    ['ops', '\n', 'is empty'],
    ['ops', 'example.org/MARKER', 'must begin with https://'],
    ['ops', 'ftp://example.org/MARKER', 'must begin with https://'],
    ['ops', `${HOOK}\n${HOOK}`, 'must be one line'],
    ['ops', 'https://ann:MARKER/x@example.org/', '%2F'],
    ['ops', HOOK.padEnd(9_000, 'x'), 'at most 8000'],
    ['ops --format ntfy', 'https://example.org', 'must end with the topic'],
    ['ops --format table', HOOK, 'json, slack, ntfy'],
    ['ops --min note', HOOK, 'warning, critical'],
    [HOOK, HOOK, 'name: must be'],
  ])('refuses mistake %# without repeating the URL', async (flags, file, remedy) => {
    const world = new AlertWorld();
    const { err } = await world.add(flags, file);
    expect(err).toContain(remedy);
    expect(err).not.toContain('MARKER');
    expect((await world.run('alert ls -q')).out).toBe('');
  });

  it.each([
    ['add new', '--url-file'],
    [`add new --url-file ${HOOK}`, 'name a file that holds the URL'],
    ['test opz', 'alert opz not found'],
    ['rm opz', 'alert opz not found'],
    ['mute 2', 'such as'],
    ['mute 721h', 'from 0 to 720h'],
  ])('says what is wrong with %s', async (command, remedy) => {
    const world = await withTarget();
    expect((await world.run(`alert ${command}`)).err).toContain(remedy);
  });

  it('keeps what a correction leaves out', async () => {
    const world = await withTarget('--format slack');
    await world.run('alert add OPS --min critical');
    await world.add('ops', 'http://other.example.org:81/x');
    expect((await world.run('alert ls')).out).toMatch(/\nops +other.example.org:81 +slack +critical +0 +0\s*$/);
  });

  it('limits the number of targets', async () => {
    const world = new AlertWorld();
    for (let at = 0; at < 16; at++) await world.add(`t${at}`);
    expect((await world.add()).err).toContain('at most 16');
    expect((await world.add('t0')).code).toBe(0);
  });

  it('remembers a failed test until one succeeds', async () => {
    const world = await withTarget();
    world.receivers.answer = () => 301;
    expect(await world.run('alert test ops')).toMatchObject({ code: 1 });
    expect((await world.run('alert ls')).out).toContain('HTTP 301: redirects are not followed');
    world.receivers.answer = () => 204;
    await world.run('alert test ops');
    expect(world.alerts.findings()).toEqual([]);
  });
});
