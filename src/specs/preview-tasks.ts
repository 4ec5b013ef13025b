// How the tasks of previews yield to others. The rules are applied where a task is placed or run, and are not written
// into its spec, so they also hold for previews that an earlier release has deployed, and replace no task.
import { hasEnded, type Resources, type Task, type TaskSpec } from '../api/index.js';
import { cutAt, listOf } from '../base/index.js';
import { isPreviewTask } from './labels.js';

/** Previews together get this share of the addresses in the proxy's network. */
const ADDRESS_SHARE = 1 / 2;

/** Previews take none of the last free addresses, so that other services can restart and update their tasks. */
const SPARED_SHARE = 1 / 8;

/** The resources that a task reserves on its node. A preview reserves none, whatever its spec asks for. */
export function heldReservations(spec: TaskSpec | undefined): Resources | undefined {
  const reservations = spec?.resources?.reservations;
  return reservations === undefined || isPreviewTask(spec) ? undefined : reservations;
}

/**
 * Whether a safe drain may wait for the task. It never does for a preview's, which could hold it up for days. Such a
 * task stops when the node is drained, and starts on another node if it can.
 */
export function mayHoldUpDrain({ spec }: Task): boolean {
  return !isPreviewTask(spec);
}

export function previewAddressesMax(subnetSize: number): number {
  return Math.floor(subnetSize * ADDRESS_SHARE);
}

export function addressesSparedByPreviews(subnetSize: number): number {
  return Math.ceil(subnetSize * SPARED_SHARE);
}

/** The preview of a task. The names of its services and one-off commands begin with its name and an underscore. */
export function previewOfTask({ spec, serviceAnnotations }: Task): string | undefined {
  return isPreviewTask(spec) ? cutAt(serviceAnnotations?.name ?? '', '_')[0] : undefined;
}

/** The previews that have a live task among these, sorted. */
export function previewsAmong(tasks: readonly Task[]): readonly string[] {
  const live = tasks.filter((task) => !hasEnded(task));
  return [...new Set(live.flatMap((task) => previewOfTask(task) ?? []))].sort();
}

/** Such as `the previews shop-pr-1, shop-pr-2`. */
export function previewWords(names: readonly string[]): string {
  return `the ${names.length === 1 ? 'preview' : 'previews'} ${listOf(names)}`;
}
