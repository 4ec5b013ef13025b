import { stackOf, type Annotations } from '../../../api/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';

/** The names under which a service appears. A cron job stands for its runs, and a service for its one-off commands. */
export function ownerOf(
  tx: ReadTransaction,
  annotations: Annotations | undefined,
): { readonly service: string; readonly stack: string } {
  const parent = annotations?.labels[CRON_OF_LABEL] ?? oneOffOf(annotations);
  const spec = parent === undefined ? { annotations } : tx.find('service', by.name(parent))[0]?.spec;
  return { service: parent ?? annotations?.name ?? '', stack: stackOf(spec) ?? '' };
}
