import { withLabels, wrongLabel, type Cluster, type ClusterSpec, type Node } from '../../../api/index.js';
import { readDurationMs } from '../../../base/index.js';
import { DISK_FREE_LABEL, DISK_LABEL, KEEP_IMAGES_LABEL } from './labels.js';

/** How long a new swarm keeps unneeded images (`--keep-images`). A swarm without the setting keeps all images. */
export const KEEP_IMAGES_DEFAULT = '168h';
/** The advice in the error for an invalid value of `--keep-images`. */
export const KEEP_IMAGES_ALLOWED = 'write forever, or a time of at least 1s, such as 30m, 168h or 7d';

/** Parses a value of `--keep-images` to milliseconds. Returns 0 for `forever`, and undefined for an invalid value. */
export function parseKeepImages(value: string): number | undefined {
  const text = value.trim().toLowerCase();
  if (text === 'forever') return 0;
  const ms = readDurationMs(text) ?? 0;
  return ms >= 1_000 && ms <= Number.MAX_SAFE_INTEGER ? Math.round(ms) : undefined;
}

/** How long nodes keep unneeded images. 0 means forever. */
export function keepImagesMs(cluster: Cluster | undefined): number {
  return parseKeepImages(cluster?.spec?.annotations?.labels[KEEP_IMAGES_LABEL] ?? '') ?? 0;
}

/** Whether the node reports, in its engine labels, that its disk is full. */
export function isDiskFull(node: Node): boolean {
  return node.description?.engine?.labels[DISK_LABEL] === 'full';
}

/** Whether the node reports that its disk is low on space, or full. */
export function isDiskLow(node: Node): boolean {
  return node.description?.engine?.labels[DISK_LABEL] !== undefined;
}

/** The message for a node with a full disk, such as `disk full: 1.2 GiB free`. */
export function diskFullWords(node: Node): string {
  const free = node.description?.engine?.labels[DISK_FREE_LABEL];
  return free === undefined ? 'disk full' : `disk full: ${free} free`;
}

/**
 * Checks the `--keep-images` label in an update of the cluster, and returns the spec to store. If the update lacks the
 * label, the stored value is kept, because clients that replace all labels do not know of this one.
 */
export function withKeepImages(spec: ClusterSpec, old: ClusterSpec | undefined): ClusterSpec {
  const [given, stored] = [spec, old].map((each) => each?.annotations?.labels[KEEP_IMAGES_LABEL]);
  if (given === stored) return spec;
  if (given === undefined) return withLabels(spec, { [KEEP_IMAGES_LABEL]: stored });
  if (parseKeepImages(given) === undefined) throw wrongLabel(KEEP_IMAGES_LABEL, given, KEEP_IMAGES_ALLOWED, '');
  return spec;
}
