import { IS_QUICK } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { figure } from '../harness/table.js';
import { LOADS } from './loads.js';
import { NEW_SERVICES, NEW_STACKS, sweep, type Outcome } from './sweep.js';

const GROWTH = 10;

/** The goals. */
const [STALL_MS_MAX, RATIO_MAX] = [100, 12];

/** A use that costs less at the larger size is not listed for its growth. */
const NOTICEABLE_MS = 100;

/** Listed for each load, also if they meet the goals. The use with the longest stall is too. */
const ALWAYS_LISTED = ['the load is built', 'an idle minute', NEW_SERVICES, NEW_STACKS];

/** Tries every use on every load, at the usual size and at ten times that. It prints its own table. */
export async function run(): Promise<readonly Row[]> {
  const parts = process.env['BENCH_PARTS']?.split(',') ?? [''];
  print(['load', 'use', 'usual', 'ten times', 'ratio', 'longest stall']);
  print(['---', '---', '---:', '---:', '---:', '---:']);
  for (const [name, load] of Object.entries(LOADS).filter(([one]) => parts.some((part) => one.includes(part)))) {
    const size = IS_QUICK ? load.usualSize / GROWTH : load.usualSize;
    const usual = await sweep(load, size, { processorMs });
    const large = await sweep(load, GROWTH * size, { processorMs });
    const title = `${figure(size)} and ${figure(GROWTH * size)} ${name}: ${large.size} uses`;
    for (const [at, cells] of worstOf(usual, large).entries()) print([at === 0 ? title : '', ...cells]);
  }
  return [];
}

/** A load may take minutes, so its rows appear at once. */
function print(cells: readonly string[]): void {
  process.stdout.write(`| ${cells.join(' | ')} |\n`);
}

function worstOf(usual: ReadonlyMap<string, Outcome>, large: ReadonlyMap<string, Outcome>): readonly string[][] {
  const marked = (text: string, isMissed: boolean): string => (isMissed ? `**${text}**` : text);
  return [...large]
    .sort(([, a], [, b]) => b.stallMs - a.stallMs)
    .flatMap(([name, { managerMs, stallMs }], at) => {
      const usualMs = usual.get(name)?.managerMs ?? 0;
      const ratio = managerMs / usualMs;
      const [grows, stalls] = [managerMs > NOTICEABLE_MS && ratio > RATIO_MAX, stallMs > STALL_MS_MAX];
      if (!(grows || stalls || at === 0 || ALWAYS_LISTED.includes(name))) return [];
      const costs = [usualMs, managerMs].map((ms) => `${figure(ms)} ms`);
      return [[name, ...costs, marked(ratio.toFixed(1), grows), marked(`${figure(stallMs)} ms`, stalls)]];
    });
}

function processorMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}
