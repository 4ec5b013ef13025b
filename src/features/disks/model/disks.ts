import { withLabels, wrongLabel, type Cluster, type ClusterSpec, type Node } from '../../../api/index.js';
import { readDurationMs } from '../../../base/index.js';
import { DISK_FREE_LABEL, DISK_LABEL, KEEP_IMAGES_LABEL } from './labels.js';

/** The setting of a new swarm. One without the label keeps all images. */
export const KEEP_IMAGES_DEFAULT = '168h';
export const KEEP_IMAGES_ALLOWED = 'write forever, or a time of at least 1s, such as 30m, 168h or 7d';

/** The values that every leader reads alike. To earlier releases, any other means `forever`. */
const KEEP_IMAGES_FORM = /^(\d{1,6}(\.\d+)? *[smhd] *)+$/;

/** Milliseconds; 0 for `forever`, undefined for a wrong value. */
export function parseKeepImages(value: string): number | undefined {
  const text = value.trim().toLowerCase();
  if (text === 'forever') return 0;
  const ms = (KEEP_IMAGES_FORM.test(text) ? readDurationMs(text.replaceAll(' ', '')) : undefined) ?? 0;
  return ms >= 1_000 && ms <= Number.MAX_SAFE_INTEGER ? Math.round(ms) : undefined;
}

/** How long nodes keep unneeded images. 0: forever. */
export function keepImagesMs(cluster: Cluster | undefined): number {
  return parseKeepImages(cluster?.spec?.annotations?.labels[KEEP_IMAGES_LABEL] ?? '') ?? 0;
}

export function isDiskFull(node: Node): boolean {
  return node.description?.engine?.labels[DISK_LABEL] === 'full';
}

/** Also true for a full disk. */
export function isDiskLow(node: Node): boolean {
  return node.description?.engine?.labels[DISK_LABEL] !== undefined;
}

/** Such as `disk full: 1.2 GiB free`. */
export function diskFullWords(node: Node): string {
  const free = node.description?.engine?.labels[DISK_FREE_LABEL];
  return free === undefined ? 'disk full' : `disk full: ${free} free`;
}

/** Clients that write all labels know nothing of this one, so leaving it out keeps it. */
export function withKeepImages(spec: ClusterSpec, old: ClusterSpec | undefined): ClusterSpec {
  const [given, stored] = [spec, old].map((each) => each?.annotations?.labels[KEEP_IMAGES_LABEL]);
  if (given === stored) return spec;
  if (given === undefined) return withLabels(spec, { [KEEP_IMAGES_LABEL]: stored });
  if (parseKeepImages(given) === undefined) throw wrongLabel(KEEP_IMAGES_LABEL, given, KEEP_IMAGES_ALLOWED, '');
  return spec;
}
