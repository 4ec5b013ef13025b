import { withLabels } from '../api/index.js';
import { KEEP_IMAGES_LABEL, parseKeepImages } from '../features/disks/model/index.js';
import { by } from '../store/index.js';
import type { Migration, Step } from './migration.js';

/** The durations that releases up to 0.15.0 accepted for `--keep-images`, such as `1 D 12 h`. */
const EARLIER_FORM = /^\s*(\d{1,6}(\.\d+)? *[smhd] *)+\s*$/i;

/** Writes the time to keep images without blanks and capital letters, which no other duration may have. */
export const keepImages: Migration = (view) =>
  view.find('cluster', by.all()).flatMap((cluster): Step[] => {
    const { spec } = cluster;
    const stored = spec?.annotations?.labels[KEEP_IMAGES_LABEL] ?? '';
    const plain = stored.replaceAll(/\s/g, '').toLowerCase();
    const isEarlierForm = plain !== stored && EARLIER_FORM.test(stored) && parseKeepImages(plain) !== undefined;
    if (spec === undefined || !isEarlierForm) return [];
    return [(tx) => tx.update('cluster', { ...cluster, spec: withLabels(spec, { [KEEP_IMAGES_LABEL]: plain }) })];
  });
