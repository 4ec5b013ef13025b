import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { create, DataRecordSchema, NAMESPACE_LABEL, NodeVolumeSchema, VolumeTrouble } from '../../../api/index.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { leftCopy } from '../model/copies.test-helper.js';
import { DATA_MOVE_LABEL } from '../model/index.js';
import { originOf } from './stack-volume-origins.js';

const OWN = { [NAMESPACE_LABEL]: 'app' };
const ASIDE = 'app_pg.swarmkit-old-20270101-000000';

/** What differs from an unlabelled volume `app_pg` of the stack `app`, which is recorded on `home` and was on `earlier`. */
interface Case {
  readonly name?: string;
  readonly nodeId?: string;
  readonly labels?: Record<string, string>;
  readonly stampId?: string;
  readonly record?: MessageInitShape<typeof DataRecordSchema> | 'none';
  readonly projectNodeId?: string;
}

const replacedOn = (node: string) => ({ copies: [leftCopy(ASIDE, node)], undo: { copyId: `${ASIDE} on ${node}` } });

// prettier-ignore
it.each<[string, Case, string]>([
  ['a task has created it', { labels: OWN }, 'made'],
  ['a task has created it, and it has no record', { labels: OWN, record: 'none' }, 'made'],
  ['a task has created it on a node that the record does not name', { labels: OWN, nodeId: 'other' }, 'unknown'],
  ['the task of a preview has done so', { labels: { ...OWN, [PREVIEW_LABEL]: '' }, nodeId: 'other' }, 'made'],
  ['another preview has', { labels: { [NAMESPACE_LABEL]: 'pr', [PREVIEW_LABEL]: '' }, record: 'none' }, 'unknown'],
  ['it has only the name', { record: 'none' }, 'unknown'],
  ['it has the name and a record', {}, 'given'],
  ['the record is of another stack', { record: { stack: 'shop' } }, 'unknown'],
  ['it has a record and a name of its own', { name: 'pg' }, 'unknown'],
  ['a move has copied such a one', { name: 'pg', labels: { [DATA_MOVE_LABEL]: 'm' } }, 'unknown'],
  ['it was taken over', { name: 'pg', projectNodeId: 'home' }, 'given'],
  ['it was taken over, and has no record', { record: 'none', projectNodeId: 'home' }, 'given'],
  ['its namesake was taken over', { nodeId: 'other', projectNodeId: 'home' }, 'unknown'],
  ['its namesake was, and has no record', { nodeId: 'other', record: 'none', projectNodeId: 'home' }, 'unknown'],
  ['a move has left it', { name: 'pg', nodeId: 'earlier', projectNodeId: 'earlier' }, 'given'],
  ['a move has brought it', { name: 'pg', labels: { [DATA_MOVE_LABEL]: 'm' }, projectNodeId: 'earlier' }, 'made'],
  ['a failed move has put it back', { nodeId: 'earlier', labels: { [DATA_MOVE_LABEL]: 'm.undone' } }, 'given'],
  ['a service keeps it for its image', { name: 'f00', record: { keptFor: { stack: 'app' } } }, 'made'],
  ['it has another stamp', { stampId: '', record: { check: { nodeId: 'home', stampId: 's' } } }, 'unknown'],
  ['it has the recorded stamp', { stampId: 's', record: { check: { nodeId: 'home', stampId: 's' } } }, 'given'],
  ['it was seen to be gone', { record: { check: { nodeId: 'home', trouble: VolumeTrouble.MISSING } } }, 'unknown'],
  ['the record names it as replaced', { name: ASIDE, record: replacedOn('home') }, 'made'],
  ['it names one of another node', { name: ASIDE, record: replacedOn('x') }, 'unknown'],
])('tells the origin of a volume if %s', (_, given, origin) => {
  const { name = 'app_pg', nodeId = 'home', labels = {}, stampId, projectNodeId } = given;
  const copy = { ...create(NodeVolumeSchema, { name, labels, ...(stampId !== undefined && { stampId }) }), nodeId };
  const record = create(DataRecordSchema, given.record === 'none' ? {} : given.record);
  const copies = [leftCopy(name, 'earlier'), ...record.copies];
  Object.assign(record, { volume: name, nodeId: 'home', copies, stack: record.stack || 'app' });
  expect(originOf(copy, { stack: 'app', record: given.record === 'none' ? undefined : record, projectNodeId })).toBe(
    origin,
  );
});
