import { SECOND_MS } from '../../base/index.js';
import type { ContainerDetails } from '../model/index.js';

/** Source: Docker's units, which count a month as 30 days. */
const HOURS_PER_DAY = 24;
const DAYS_PER_WEEK = 7;
const DAYS_PER_MONTH = 30;
const DAYS_PER_YEAR = 365;

type State = ContainerDetails['State'];

/** One word: `created`, `running`, `paused`, `restarting`, `exited` or `dead`. */
export function stateWord(state: State): string {
  if (state.Running) {
    if (state.Paused) return 'paused';
    return state.Restarting ? 'restarting' : 'running';
  }
  if (state.Dead) return 'dead';
  return isNever(state.StartedAt) ? 'created' : 'exited';
}

/** `none` for a container without a health check. */
export function healthWord({ Health }: State): string {
  return Health === undefined || Health.Status === '' ? 'none' : Health.Status;
}

/** The status column of `docker ps` at this moment, such as `Up 5 minutes (healthy)`. */
export function statusText(state: State, nowMs: number): string {
  const since = (time: string): string => durationText(nowMs - Date.parse(time));
  switch (stateWord(state)) {
    case 'paused':
      return `Up ${since(state.StartedAt)} (Paused)`;
    case 'restarting':
      return `Restarting (${state.ExitCode}) ${since(state.FinishedAt)} ago`;
    case 'running':
      return `Up ${since(state.StartedAt)}${healthText(state)}`;
    case 'dead':
      return 'Dead';
    case 'created':
      return 'Created';
    default:
      return isNever(state.FinishedAt) ? '' : `Exited (${state.ExitCode}) ${since(state.FinishedAt)} ago`;
  }
}

function healthText(state: State): string {
  const word = healthWord(state);
  if (word === 'none') return '';
  return ` (${word === 'starting' ? 'health: starting' : word})`;
}

/** Engines send year 1 for "never". */
function isNever(time: string): boolean {
  return time === '' || time.startsWith('0001-');
}

/** A duration in words, as Docker's clients print it. */
export function durationText(ms: number): string {
  const seconds = Math.trunc(Math.max(0, ms) / SECOND_MS);
  if (seconds < 1) return 'Less than a second';
  if (seconds === 1) return '1 second';
  if (seconds < 60) return `${seconds} seconds`;
  const minutes = Math.trunc(seconds / 60);
  if (minutes === 1) return 'About a minute';
  if (minutes < 60) return `${minutes} minutes`;
  const hours = Math.round(seconds / 3600);
  if (hours === 1) return 'About an hour';
  const days = Math.trunc(hours / HOURS_PER_DAY);
  if (days < 2) return `${hours} hours`;
  if (days < 2 * DAYS_PER_WEEK) return `${days} days`;
  if (days < 2 * DAYS_PER_MONTH) return `${Math.trunc(days / DAYS_PER_WEEK)} weeks`;
  if (days < 2 * DAYS_PER_YEAR) return `${Math.trunc(days / DAYS_PER_MONTH)} months`;
  return `${Math.trunc(days / DAYS_PER_YEAR)} years`;
}
