import { MINUTE_MS } from '../../base/duration.js';

export const MINUTES = 60;

export interface Used {
  readonly cpus: number;
  readonly memory: number;
  /** Tasks that were measured. */
  readonly tasks: number;
}

export interface UsedAt extends Used {
  readonly atMs: number;
}

/** Sixty averages, the oldest first; null where nothing was measured. */
export type Minutes = readonly (Used | null)[];

/** The last hour of a node, or of all tasks of a service. */
export interface UsageHour {
  /** The end of the last minute. */
  readonly endMs: number;
  readonly minutes: Minutes;
  /** Sentences that say what is missing, and why. */
  readonly notes: readonly string[];
}

/** Puts each measurement into the minute that it ends in. */
export function byMinute(measured: readonly UsedAt[], endMs: number): Minutes {
  return Array.from({ length: MINUTES }, (_, index) => {
    const within = measured.filter(({ atMs }) => Math.floor((endMs - atMs) / MINUTE_MS) === MINUTES - 1 - index);
    return total(within, 1 / within.length);
  });
}

export function addMinutes(parts: readonly Minutes[]): Minutes {
  return Array.from({ length: MINUTES }, (_, index) => total(parts.flatMap((minutes) => minutes[index] ?? [])));
}

export function total(parts: readonly Used[], factor = 1): Used | null {
  const sum = (field: keyof Used): number => factor * parts.reduce((all, part) => all + part[field], 0);
  return parts.length === 0 ? null : { cpus: sum('cpus'), memory: sum('memory'), tasks: sum('tasks') };
}
