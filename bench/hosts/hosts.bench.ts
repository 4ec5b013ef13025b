import { runApart } from '../harness/apart.js';
import { inRounds, type Row } from '../harness/row.js';

/** A swarm is killed after this time, also if its overload never ends. */
const SWARM_MS_MAX = 240_000;

/** Starts a global service on many hosts that share this machine. Both swarms together would not fit it. */
export function run(): Promise<readonly Row[]> {
  const measure = (kind: string): Promise<readonly Row[]> =>
    runApart<Row>(new URL('run.js', import.meta.url), [kind], SWARM_MS_MAX);
  return inRounds(async () => {
    const [ours, stock] = [await measure('ours'), await measure('stock')];
    return (ours.length >= stock.length ? ours : stock).map((row, at) => ({
      ...row,
      value: ours[at]?.value ?? Number.NaN,
      stock: stock[at]?.value ?? Number.NaN,
    }));
  });
}
