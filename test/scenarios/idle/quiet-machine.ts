import { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

import { onTestFinished, vi } from 'vitest';

import { DATA_DIR, type QuietEngine } from './quiet-engine.js';
import { callerInProduct, Tally } from './tally.js';

/** The functions that count as a read of the machine. */
const SYNC_READS = ['existsSync', 'readdirSync', 'readFileSync', 'statSync'];
const ASYNC_READS = ['access', 'open', 'readdir', 'readFile', 'realpath', 'stat', 'statfs'];

/** Fits the fields of `statfs` and of `stat`: a half-empty disk, and a file that never changes. */
const FIGURES = { blocks: 2e7, bfree: 1e7, bavail: 1e7, bsize: 4096, files: 2e6, ffree: 1e6, ino: 1, size: 0 };

/** Fits each file of a cgroup that the node reads. */
const COUNTERS = '100\nusage_usec 100\ninactive_file 0\n';

type Functions = Record<string, (...parameters: unknown[]) => unknown>;

/**
 * Counts the reads of files and the programs of this process during one test. The engine's files and the cgroups of its
 * containers are made up, so that nothing periodic waits for real time.
 */
export function watchMachine(engine: QuietEngine) {
  const reads = new Tally('reads of the machine');
  const programs = new Tally('programs');
  const count = (owner: object, name: string, tally: Tally, isAsync = false) => {
    const functions = owner as Functions;
    const real = functions[name];
    return vi.spyOn(functions, name).mockImplementation(function (this: unknown, ...parameters) {
      tally.add(`${name} in ${callerInProduct()}`);
      const answer = madeUp(String(parameters[0]), engine);
      if (answer === undefined) return real?.apply(this, parameters);
      return isAsync ? Promise.resolve(answer) : answer;
    });
  };
  const spies = [
    ...SYNC_READS.map((name) => count(fs, name, reads)),
    ...ASYNC_READS.map((name) => count(fs.promises, name, reads, true)),
    count(ChildProcess.prototype, 'spawn', programs),
  ];
  syncBuiltinESMExports();
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  });
  return { reads, programs };
}

function madeUp(path: string, engine: QuietEngine): string | object | undefined {
  if (path.startsWith(DATA_DIR)) return FIGURES;
  if (path.startsWith('/sys/fs/cgroup/')) return COUNTERS;
  if (path === '/proc/stat') return 'cpu 1 1 1 1 1 1 1\n';
  const container = engine.running.find(({ pid }) => path === `/proc/${pid}/cgroup`);
  return container && `0::/docker/${container.name}\n`;
}
