import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { HeldFiles } from './held-files.js';

function installation(): { own: string; spare: string; install: (text: string) => void } {
  const top = mkdtempSync(`${tmpdir()}/held-`);
  onTestFinished(() => rmSync(top, { recursive: true }));
  const own = `${top}/own`;
  const install = (text: string): void => {
    rmSync(own, { recursive: true, force: true });
    mkdirSync(own);
    for (const name of ['program', 'other']) writeFileSync(`${own}/${name}`, text);
  };
  install('first');
  return { own, spare: `${top}/spare`, install };
}

it('reads the files as they were, however often, after an installation has replaced them', () => {
  const { own, install } = installation();
  const files = new HeldFiles(own);
  install('second');
  expect([files.read('program'), files.read('program')].map(String)).toEqual(['first', 'first']);
  expect(() => files.read('new')).toThrow('had no file new');
});

it('lends their own directory until they are replaced, and then copies that it removes again', async () => {
  const { own, spare, install } = installation();
  const files = new HeldFiles(own, (name) => name === 'program');
  {
    await using lent = await files.lend(spare);
    expect(lent.directory).toBe(own);
  }
  expect(readdirSync(own)).toHaveLength(2);
  install('second');
  {
    await using lent = await files.lend(spare);
    expect(readdirSync(lent.directory)).toEqual(['program']);
    expect(readFileSync(`${lent.directory}/program`, 'utf8')).toBe('first');
  }
  expect(existsSync(spare)).toBe(false);
});
