/** The volume that a restore fills, until its files take the place of the current ones, or its test has ended. */
export function scratchName(volume: string, restoreId: string): string {
  return `${volume}.swarmkit-restore-${restoreId.slice(0, 8)}`;
}

export function isScratchName(name: string): boolean {
  return /\.swarmkit-restore-\w+$/.test(name);
}

/** The volume that holds the files of another while that one is recreated with other labels. */
export function relabelingName(volume: string): string {
  return scratchName(volume, 'labels');
}

/** The volume that keeps the files which a restore has replaced, such as `shop_pg.swarmkit-old-20261220-030000`. */
export function asideName(volume: string, nowMs: number): string {
  const time = new Date(nowMs).toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-');
  return `${volume}.swarmkit-old-${time}`;
}

export function isAsideName(name: string): boolean {
  return /\.swarmkit-old-[\d-]+$/.test(name);
}

/** The time in a name from {@link asideName}. */
export function asideTimeMs(name: string): number | undefined {
  const time = /^.*\.swarmkit-old-(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)$/;
  const ms = time.test(name) ? Date.parse(name.replace(time, '$1-$2-$3T$4:$5:$6Z')) : NaN;
  return Number.isNaN(ms) ? undefined : ms;
}

/** The value of the old-copy label on a volume with the files that a restore has replaced. */
export const RESTORE_ASIDE_CONTENT = 'the files that a restore has replaced';
