import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../base/duration.js';
import { shellWord } from '../../base/shell.js';

/** Times closer than this are shown as "now", because clocks and messages are not exact. */
const NOW_MS = 2 * SECOND_MS;

/** `12 s`, `4 min`, `3 h`, `5 days`. */
export function duration(ms: number): string {
  if (ms < MINUTE_MS) return `${Math.max(0, Math.floor(ms / SECOND_MS))} s`;
  if (ms < HOUR_MS) return `${Math.floor(ms / MINUTE_MS)} min`;
  if (ms < 2 * DAY_MS) return `${Math.floor(ms / HOUR_MS)} h`;
  return `${Math.floor(ms / DAY_MS)} days`;
}

/** `now`, `4 min ago`; empty for an unknown time. */
export function ago(atMs: number, nowMs: number): string {
  if (atMs <= 0) return '';
  return nowMs - atMs < NOW_MS ? 'now' : `${duration(nowMs - atMs)} ago`;
}

/** `2026-12-20 17:04:05` in the viewer's time zone. `toLocaleString` is too slow for thousands of rows. */
export function dateText(atMs: number): string {
  const date = new Date(atMs);
  const two = (part: number): string => String(part).padStart(2, '0');
  const day = [date.getFullYear(), two(date.getMonth() + 1), two(date.getDate())].join('-');
  return `${day} ${[date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')}`;
}

/** `1 task`, `3 tasks`, `10,000 tasks`. */
export function count(amount: number, one: string, many = `${one}s`): string {
  return `${number(amount)} ${amount === 1 ? one : many}`;
}

/** With commas between thousands. */
export function number(amount: number): string {
  return String(amount).replace(/\B(?=(\d{3})+(?!\d))/g, ',');
}

/** `512 MB`, `1.5 GB`, in powers of 1,024, as is usual for memory. */
export function bytes(amount: number): string {
  if (amount === 0) return '0';
  const units = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'];
  const power = amount < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(amount) / 10));
  return `${Number((amount / 1024 ** power).toPrecision(amount / 1024 ** power < 100 ? 2 : 3))} ${units[power]}`;
}

/** The first few names, and the number of the others. */
export function names(all: readonly string[], most = 3): string {
  const more = all.length - most;
  return more > 0 ? `${all.slice(0, most).join(', ')} and ${number(more)} more` : all.join(', ');
}

/** An image's name without its digest. */
export function imageName(image: string): string {
  return image.replace(/@sha256:[0-9a-f]+$/, '');
}

/** Begins what stands for the control socket if swarmctl uses a docker context. The context's name follows. */
export const CONTEXT_MARK = '--context ';

/** Adds the control socket to the commands of swarmctl in a text. Undefined stands for the default one. */
export function withSocket(text: string, socket: string | undefined): string {
  if (socket === undefined) return text;
  const flag = socket.startsWith(CONTEXT_MARK) ? socket : `-s ${shellWord(socket)}`;
  return text.replace(/(?<!\S)swarmctl(?= [a-z]|$)/g, () => `swarmctl ${flag}`);
}

/** Sorts by rank, then by name with numbers in order: `w2` before `w10`. */
export function inOrder<T>(
  items: Iterable<T>,
  nameOf: (item: T) => string,
  rankOf: (item: T) => number = () => 0,
): T[] {
  const keyed = Array.from(items, (item) => ({ item, rank: rankOf(item), key: sortKey(nameOf(item)) }));
  keyed.sort((a, b) => a.rank - b.rank || (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
  return keyed.map(({ item }) => item);
}

/** Keys of names, because thousands of names are sorted again after each change. */
const KEYS = new Map<string, string>();
const KEYS_MAX = 50_000;

/** Much faster than `Intl`. */
function sortKey(name: string): string {
  const known = KEYS.get(name);
  if (known !== undefined) return known;
  if (KEYS.size >= KEYS_MAX) KEYS.clear();
  const key = name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(10, '0'));
  KEYS.set(name, key);
  return key;
}
