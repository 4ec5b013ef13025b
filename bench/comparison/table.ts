import { median } from '../managers/surroundings.js';
import { figure } from '../harness/table.js';
import { CASES, type Case, type Part, type Rounds } from './cases.js';

const HEAD = [
  ['part', 'work', 'agents', 'ours', 'stock', 'ratio', 'spread', 'goal'],
  ['---', '---', '---', '---:', '---:', '---:', '---:', '---:'],
];

/** The table of docs/internals/performance.md. A part without rounds has failed. */
export function renderComparison(results: ReadonlyMap<Part, Rounds>): string {
  const rows = [...results].flatMap(([part, { ours = [], stock = [] }]) =>
    Object.entries<Case>(CASES[part]).map(([key, row], at) => {
      const of = (rounds: typeof ours): readonly number[] => rounds.flatMap((round) => round[key] ?? []);
      return [at === 0 ? part : '', row.work, row.agents, ...figuresOf(row, of(ours), of(stock)), goalOf(row)];
    }),
  );
  return [...HEAD, ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('');
}

function figuresOf(row: Case, ours: readonly number[], stock: readonly number[]): readonly string[] {
  const { unit, atLeast = 0, atMost = Infinity } = row;
  const cell = (values: readonly number[]): string => `${figure(median(values))} ${unit}`;
  if (ours.length === 0) return ['failed', '', '', ''];
  if (stock.length === 0) return [cell(ours), '', '', ''];
  const ratio = (median(ours) / median(stock)).toFixed(2);
  const isMet = Number(ratio) >= atLeast && Number(ratio) <= atMost;
  const ratios = ours.map((value, round) => value / (stock[round] ?? Number.NaN));
  const spread = `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`;
  return [cell(ours), cell(stock), isMet ? ratio : `**${ratio}**`, ratios.length > 1 ? spread : ''];
}

function goalOf({ atMost, atLeast }: Case): string {
  if (atMost !== undefined) return `≤ ${atMost}`;
  return atLeast === undefined ? '' : `≥ ${atLeast}`;
}
