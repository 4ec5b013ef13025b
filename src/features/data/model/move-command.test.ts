import { expect, it } from 'vitest';

import { CopyRole, create, DataRecordSchema, NodeSchema } from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { leftCopy } from './copies.test-helper.js';
import { moveCommand, replaceableOn } from './move-command.js';

const LEFT = { copies: [leftCopy('cache', 'n1')] };
const PRUNED = { copies: [leftCopy('cache', 'n1', { role: CopyRole.GONE })] };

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
