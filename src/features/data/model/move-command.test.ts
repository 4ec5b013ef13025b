import { expect, it } from 'vitest';

import { create, DataRecordSchema, NodeSchema } from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { moveCommand, replaceableOn } from './move-command.js';

const LEFT = { earlierNodeIds: ['n1'] };
const PRUNED = { ...LEFT, formerCopies: [{ nodeId: 'n1', name: 'cache', isDeleted: true }] };

it.each([
  ['has an old copy', LEFT, 'pg cache --to n1 --replace'],
  ['has never had the volume', {}, 'pg --to n1'],
  ['has had its copy pruned', PRUNED, 'pg --to n1'],
])('advises a move to a node that %s', (_, fields, expected) => {
  const node = create(NodeSchema, { id: 'n1', description: { engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } } });
  const companion = create(DataRecordSchema, { volume: 'cache', nodeId: 'n2', ...fields });
  const command = moveCommand(['pg'], 'n1', replaceableOn(node, [companion]));
  expect(command.join(' ')).toBe(`swarmctl data move ${expected}`);
});
