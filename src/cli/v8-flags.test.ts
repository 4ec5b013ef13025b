import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { expect, it } from 'vitest';

import { flagsOf } from './v8-flags.js';

const MODULE = fileURLToPath(new URL('v8-flags.ts', import.meta.url));
const LAUNCHER = new URL('../../bin/start.sh', import.meta.url);

const TUNED = flagsOf('warm');

function node(...args: readonly string[]): string {
  return execFileSync(process.execPath, ['--no-warnings', ...args], { encoding: 'utf8' }).trim();
}

/** What V8 compares before it accepts saved code. It changes with the flags. */
function tagWith(...flags: readonly string[]): string {
  return node(...flags, '--print', 'v8.cachedDataVersionTag()');
}

/** The tags at the start, after it, in work that asks for the usual flags, and after that work has failed. */
function tagsWith(flags: readonly string[], workMs = 0): readonly string[] {
  const script = `
    const tell = () => console.log(v8.cachedDataVersionTag());
    const withUsualFlags = require('${MODULE}').tuneV8({ startMs: 0, workMs: ${workMs} });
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

it('tunes V8 after the start, and goes back to the usual flags on request', () => {
  const [usual, tuned] = [tagWith(), tagWith(...TUNED)];
  expect(tuned).not.toBe(usual);
  expect(tagsWith([])).toEqual([usual, tuned, usual, tuned]);
});

it('goes back to the usual flags in a new program too', () => {
  const [usual, tuned, ...later] = tagsWith([], Infinity);
  expect([usual, ...later]).toEqual([tagWith(), usual, tuned]);
  expect(tuned).not.toBe(usual);
});

it('lets a program with the flags of its launcher use saved code', () => {
  const flags = readFileSync(LAUNCHER, 'utf8').match(/--[a-z-]+-size=\d+/g) ?? [];
  expect(flags).not.toEqual([]);
  expect(tagWith(...flags)).toBe(tagWith());
});

it('optimizes a busy function fully, and as early as the stages allow', () => {
  const isHeldBack = flagsOf('new').includes('--no-turbofan');
  const script = `
    const usedMs = () => (process.threadCpuUsage().user + process.threadCpuUsage().system) / 1000;
    const workMs = usedMs() + 500;
    require('${MODULE}').tuneV8({ startMs: 1, workMs });
    const work = (number) => (number * 3) % 7;
    %NeverOptimizeFunction(repeat);
    function repeat() { for (let at = 0; at < 50_000; at++) work(at); }
    const timer = setInterval(() => {
      repeat();
      if (%ActiveTierIsTurbofan(work)) {
        console.log(usedMs() >= workMs ? 'warm' : 'new');
        clearInterval(timer);
      } else if (usedMs() > workMs + 3000) throw new Error('never');
    }, 2);`;
  expect(node('--allow-natives-syntax', '--eval', script)).toBe(isHeldBack ? 'warm' : 'new');
}, 30_000);

it.runIf(process.versions.v8.startsWith('13.'))(
  'does not collect a large heap again for every few buffers',
  () => {
    const script = `
      const { constants, PerformanceObserver } = require('node:perf_hooks');
      const heap = Array.from({ length: 1000 }, () => new Array(40_000).fill(0));
      const newest = [];
      let collections = 0;
      const isFull = ({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
      new PerformanceObserver((list) => (collections += list.getEntries().filter(isFull).length)).observe({ type: 'gc' });
      async function write() {
        gc();
        for (let at = 0; at < 600; at++) {
          newest[at % 10] = new Uint8Array(2 ** 20);
          // Lets the buffer grow old, as an entry of the log does.
          gc({ type: 'minor' });
          await new Promise(setImmediate);
        }
        console.log(collections);
      }
      if (process.argv[1] === 'tuned') require('${MODULE}').tuneV8({ startMs: 0, workMs: 0 });
      setTimeout(write, 20);`;
    const collections = (kind: string): number =>
      Number(node('--expose-gc', '--heap-growing-percent=100', '--eval', script, kind));
    expect(collections('tuned')).toBeLessThanOrEqual(collections('usual') / 2);
  },
  60_000,
);

it.each(['--invocation_count_for_maglev=7', '--no-turbofan'])('keeps %s from the command line', (own) => {
  const [usual, tuned] = [tagWith(own), tagWith(...TUNED, own)];
  expect(tagsWith([own])).toEqual([usual, tuned, usual, tuned]);
});
