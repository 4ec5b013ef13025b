import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

import { describe, expect, it, onTestFinished } from 'vitest';

import { needs, NEEDS_LINUX, NEEDS_PRIVILEGES } from '../../base/needs.test-helper.js';
import { askByDatagram, askOnConnection } from './name-clients.js';
import { NameListener } from './name-listener.js';
import { openNameSockets } from './name-sockets.js';
import { NativeSockets } from './native-sockets.js';

const [ADDRESS, PORT] = ['127.0.0.77', 20_000 + (process.pid % 10_000)];
const WAYS = { UDP: askByDatagram, TCP: askOnConnection };

describe('a name server', NEEDS_LINUX, () => {
  const native = NativeSockets.load(import.meta.filename);
  const OPENERS = { 'a process': undefined, 'the library': native };

  async function listen(opener: NativeSockets | undefined, answer: string, namespace?: string): Promise<void> {
    const sockets = await openNameSockets(opener, namespace, ADDRESS, PORT);
    const listener = new NameListener(sockets, { network: 'n', server: ADDRESS }, () => Buffer.from(answer));
    onTestFinished(() => listener.close());
  }

  it.each([
    ['UDP', 'a process', 'a process'],
    ['TCP', 'a process', 'a process'],
    ['UDP', 'a process', 'the library'],
    ['TCP', 'a process', 'the library'],
    ['UDP', 'the library', 'the library'],
    ['TCP', 'the library', 'the library'],
  ] as const)('loses no query over %s when sockets of %s are followed by those of %s', async (way, first, second) => {
    await listen(OPENERS[first], 'old');
    const ask = async (): Promise<unknown> => (await WAYS[way](ADDRESS, PORT, Buffer.from('?')))?.toString();
    const answers = new Set([await ask()]);
    const askAgainAndAgain = async (): Promise<void> => {
      while (!answers.has('new')) answers.add(await ask());
    };
    await Promise.all([askAgainAndAgain(), listen(OPENERS[second], 'new')]);
    expect([...answers]).toEqual(['old', 'new']);
  });

  it(
    'names the error of an address that it lacks, and keeps no socket',
    needs('Koffi', native !== undefined),
    async () => {
      const before = readdirSync('/proc/self/fd').length;
      const opening = openNameSockets(native, undefined, '192.0.2.77', PORT);
      expect(readdirSync('/proc/self/fd')).toHaveLength(before);
      await expect(opening).rejects.toThrow('no name server at 192.0.2.77: bind EADDRNOTAVAIL');
    },
  );

  it('listens in another namespace, while this process stays in its own', NEEDS_PRIVILEGES, async () => {
    const holder = spawn('unshare', ['--net', 'sh', '-c', 'ip link set lo up; echo; exec sleep 60']);
    onTestFinished(() => void holder.kill());
    await once(holder.stdout, 'data');
    const own = readlinkSync('/proc/thread-self/ns/net');
    expect(native).toBeDefined();
    await listen(native, 'there', `/proc/${holder.pid}/ns/net`);
    const place = `4D00007F:${PORT.toString(16).toUpperCase()}`;
    for (const protocol of ['udp', 'tcp'])
      expect(readFileSync(`/proc/${holder.pid}/net/${protocol}`, 'utf8')).toContain(place);
    expect(readlinkSync('/proc/thread-self/ns/net')).toBe(own);
  });
});
