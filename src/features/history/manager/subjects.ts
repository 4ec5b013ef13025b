// Finds the service and the stack under which something appears in the timeline and the charts.

import { stackOf, type Annotations } from '../../../api/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecord, servicesOf } from '../../data/model/index.js';

/** The names of a service and of its stack. Each is empty if there is none. */
export interface ServiceAndStack {
  readonly service: string;
  readonly stack: string;
}

/**
 * The names under which a service appears. A run of a cron job is a short-lived service of its own, and appears as that
 * job. Likewise, a one-off command appears as the service that it was started from.
 */
export function serviceAndStackOf(tx: ReadTransaction, annotations: Annotations | undefined): ServiceAndStack {
  const parentName = annotations?.labels[CRON_OF_LABEL] ?? oneOffOf(annotations);
  if (parentName === undefined) return { service: annotations?.name ?? '', stack: stackOf({ annotations }) ?? '' };
  const [parent] = tx.find('service', by.name(parentName));
  return { service: parentName, stack: stackOf(parent?.spec) ?? '' };
}

/** The first stack that owns or mounts one of the volumes. Empty if there is none. */
export function stackOfVolumes(tx: ReadTransaction, volumes: readonly string[]): string {
  if (volumes.length === 0) return '';
  const owners = volumes.map((volume) => dataRecord(tx, volume)?.stack);
  const users = servicesOf(tx, volumes).map(({ spec }) => stackOf(spec));
  return [...owners, ...users].find(Boolean) ?? '';
}
