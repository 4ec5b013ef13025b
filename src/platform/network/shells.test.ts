import { describe, expect, it } from 'vitest';

import { Shells } from './shells.js';

const newShells = (timeoutMs = 60_000): Shells => new Shells({ env: { PATH: '/usr/bin:/bin' }, timeoutMs });
const PARENT = ['sh', '-c', 'echo $PPID'];

describe('Shells', () => {
  it('passes arguments and input as text', async () => {
    const shells = newShells();
    const text = `it's "$HOME" \`id\` $(id) \\n %s * ä\n\n`;
    expect(await shells.run(['printf', '%s', text], '')).toEqual({ output: text, errors: '', end: 0 });
    expect((await shells.run(['cat'], text.repeat(10_000))).output).toBe(text.repeat(10_000));
    expect((await shells.run(['cat'], '')).output).toBe('');
  });

  it('tells how a program has ended, and runs the next in the same shell', async () => {
    const shells = newShells();
    const first = await shells.run(PARENT, '');
    const failing = ['sh', '-c', 'printf 12; echo no >&2; exit 3'];
    expect(await shells.run(failing, 'unread')).toEqual({ output: '12', errors: 'no\n', end: 3 });
    expect(await shells.run(['no-such-tool'], '')).toMatchObject({
      errors: expect.stringMatching(/not found/),
      end: 127,
    });
    expect(await shells.run(PARENT, '')).toEqual(first);
  });

  it('runs programs side by side', async () => {
    const shells = newShells();
    const [one, other] = await Promise.all([shells.run(PARENT, ''), shells.run(PARENT, '')]);
    expect(one.output).not.toBe(other.output);
  });

  it('kills a program that hangs', async () => {
    expect((await newShells(20).run(['sleep', '600'], '')).end).toBe('SIGKILL');
  });

  it('replaces a shell that was killed', async () => {
    const shells = newShells();
    expect((await shells.run(['sh', '-c', 'kill $PPID'], '')).end).toBe('SIGTERM');
    expect((await shells.run(['cat'], 'again')).output).toBe('again');
  });
});
