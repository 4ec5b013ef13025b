/**
 * The name of the temporary volume that a restore fills. It exists until its files replace those of `volume`, or until
 * the restore test has ended.
 */
export function scratchName(volume: string, restoreId: string): string {
  return `${volume}.swarmkit-restore-${restoreId.slice(0, 8)}`;
}

/** Whether the name has the form that {@link scratchName} gives to temporary volumes. */
export function isScratchName(name: string): boolean {
  return /\.swarmkit-restore-\w+$/.test(name);
}

/** The name of the volume's standby copy on another node. */
export function standbyName(volume: string): string {
  return `${volume}.swarmkit-standby`;
}

export function isStandbyName(name: string): boolean {
  return name.endsWith(standbyName(''));
}

/** The name of the temporary volume that holds the files of `volume` while `volume` is recreated with other labels. */
export function relabelingName(volume: string): string {
  return scratchName(volume, 'labels');
}

/**
 * The name of the old copy that keeps the files which a restore or a move has replaced in `volume`, such as
 * `shop_pg.swarmkit-old-20261220-030000`.
 */
export function asideName(volume: string, nowMs: number): string {
  const time = new Date(nowMs).toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-');
  return `${volume}.swarmkit-old-${time}`;
}

/** Whether the name has the form that {@link asideName} gives to old copies. */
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
