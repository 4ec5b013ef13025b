/** What happens to the first manager's swarm before the disk snapshots are taken, and how many managers it then has. */
const MANAGERS_AFTER = {
  nothing: 1,
  'a second manager is demoted': 1,
  'a second manager is removed': 1,
  'two managers are added': 3,
  'a new cluster is forced': 3,
} as const;

/** What happens after the snapshots. All but the first two begin by adding two managers. */
const LATER = [
  'nothing',
  'a new cluster is forced',
  'two managers are added',
  'the other old managers are removed',
  'the first manager is demoted',
  'the first manager is demoted and promoted',
] as const;

/** Who returns with an old state. One that was off has missed the later changes, but has forgotten nothing. */
const RETURNS = [
  'the first goes back',
  'the last goes back',
  'the first two go back',
  'the first goes back and is forced',
  'the first was off and is forced',
  'the first was off, is forced and gets two new managers',
] as const;

/** How the managers lose each other. Only the end of a process closes its connections. */
const CUTS = ['the end of a process', 'a power cut', 'a partition'] as const;

/** Who starts first after all have stopped, unless nobody stops without need. */
const ORDERS = ['no restart', 'the old state first', 'the old state last'] as const;

/** One way in which a manager with an old state meets the others. */
export interface HistoryCase {
  readonly before: keyof typeof MANAGERS_AFTER;
  readonly later: (typeof LATER)[number];
  readonly returns: (typeof RETURNS)[number];
  readonly cut: (typeof CUTS)[number];
  readonly order: (typeof ORDERS)[number];
}

/** Every combination that can happen. */
export const HISTORY_CASES: readonly HistoryCase[] = (Object.keys(MANAGERS_AFTER) as HistoryCase['before'][])
  .flatMap((before) => LATER.map((later) => ({ before, later })))
  .flatMap((start) => RETURNS.map((returns) => ({ ...start, returns })))
  .filter(isPossible)
  .flatMap((start) => CUTS.map((cut) => ({ ...start, cut })))
  .flatMap((start) => ORDERS.map((order) => ({ ...start, order })));

export function describeCase({ before, later, returns, cut, order }: HistoryCase): string {
  return `before: ${before}; later: ${later}; ${returns}; after ${cut}; ${order}`;
}

export function isForced({ returns }: Pick<HistoryCase, 'returns'>): boolean {
  return returns.includes('is forced');
}

export function wasOff({ returns }: Pick<HistoryCase, 'returns'>): boolean {
  return returns.includes('was off');
}

function isPossible({ before, later, returns }: Omit<HistoryCase, 'cut' | 'order'>): boolean {
  const needsOthers = returns === 'the last goes back' || returns === 'the first two go back' || wasOff({ returns });
  if (MANAGERS_AFTER[before] === 1) return !needsOthers && later !== 'the other old managers are removed';
  const needsFirst = later === 'a new cluster is forced' || later === 'the first manager is demoted and promoted';
  return !(needsFirst && wasOff({ returns }));
}
