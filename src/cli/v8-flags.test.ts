import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

import { expect, it } from 'vitest';

import { COMPILER_FLAGS } from './v8-flags.js';

const MODULE = fileURLToPath(new URL('v8-flags.ts', import.meta.url));

const TUNED = COMPILER_FLAGS.map(({ name, tuned }) => `--${name}=${tuned}`);

function node(...args: readonly string[]): string {
  return execFileSync(process.execPath, ['--no-warnings', ...args], { encoding: 'utf8' }).trim();
}

/** What V8 compares before it accepts saved code. It changes with the flags. */
function tagWith(...flags: readonly string[]): string {
  return node(...flags, '--print', 'v8.cachedDataVersionTag()');
}

/** The tags at the start, after it, in work that asks for the usual flags, and after that work has failed. */
function tagsWith(...flags: readonly string[]): readonly string[] {
  const script = `
    const tell = () => console.log(v8.cachedDataVersionTag());
    const withUsualFlags = require('${MODULE}').tuneV8(0);
    tell();
    setTimeout(() => {
      tell();
      try {
        withUsualFlags(() => { tell(); throw new Error('failed'); });
      } catch {
        tell();
      }
    }, 20);`;
  return node(...flags, '--eval', script).split('\n');
}

it('tunes the compilers after the start, and goes back to the usual flags on request', () => {
  const [usual, tuned] = [tagWith(), tagWith(...TUNED)];
  expect(tuned).not.toBe(usual);
  expect(tagsWith()).toEqual([usual, tuned, usual, tuned]);
});

it('lets a program with a larger heap use saved code', () => {
  expect(tagWith('--initial-old-space-size=64')).not.toBe(tagWith());
  expect(tagsWith('--initial-old-space-size=64')).toEqual(tagsWith());
});

it('keeps a value from the command line', () => {
  const own = '--invocation_count_for_maglev=7';
  const [usual, tuned] = [tagWith(own), tagWith(...TUNED, own)];
  expect(tagsWith(own)).toEqual([usual, tuned, usual, tuned]);
});
