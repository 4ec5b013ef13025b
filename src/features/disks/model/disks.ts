import type { Cluster, Node } from '../../../api/index.js';
import { DISK_FREE_LABEL, DISK_LABEL, KEEP_IMAGES_LABEL } from './labels.js';

/** The setting of a new swarm. One without the label keeps all images. */
export const KEEP_IMAGES_DEFAULT = '168h';
export const KEEP_IMAGES_ALLOWED = 'write forever, or a time of at least 1s, such as 30m, 168h or 7d';

const UNITS_MS = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const PART = /(\d{1,6}(?:\.\d+)?) *([smhd]) */g;

/** Milliseconds; 0 for `forever`, undefined for a wrong value. */
export function parseKeepImages(value: string): number | undefined {
  const text = value.trim().toLowerCase();
  if (text === 'forever') return 0;
  let ms = 0;
  for (const [, amount, unit] of text.matchAll(PART)) ms += Number(amount) * UNITS_MS[unit as keyof typeof UNITS_MS];
  const isInRange = ms >= UNITS_MS.s && ms <= Number.MAX_SAFE_INTEGER;
  return isInRange && text.replace(PART, '') === '' ? Math.round(ms) : undefined;
}

/** How long nodes keep unneeded images. 0: for ever. */
export function keepImagesMs(cluster: Cluster | undefined): number {
  return parseKeepImages(cluster?.spec?.annotations?.labels[KEEP_IMAGES_LABEL] ?? '') ?? 0;
}

export function isDiskFull(node: Node): boolean {
  return node.description?.engine?.labels[DISK_LABEL] === 'full';
}

/** Such as `disk full: 1.2 GiB free`. */
export function diskFullWords(node: Node): string {
  const free = node.description?.engine?.labels[DISK_FREE_LABEL];
  return free === undefined ? 'disk full' : `disk full: ${free} free`;
}
