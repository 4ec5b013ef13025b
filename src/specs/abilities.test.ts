import { expect, it } from 'vitest';

import { create, NodeSchema } from '../api/index.js';
import { abilityLabels, hasAbility, PROTOCOL_LEVEL } from './abilities.js';

const OF_0_12 = ['labels', 'run-once', 'compose', 'folders'];
const named = (names: readonly string[]) =>
  Object.fromEntries(names.map((name) => [`com.swarmkit.can.${name}`, 'true']));

it.each([
  ['stock Docker', {}, []],
  ['0.9', named(['labels', 'containers']), [9]],
  ['0.10', named(['labels', 'run-once']), [9, 10]],
  ['0.11', named(['labels', 'run-once', 'compose']), [9, 10, 11]],
  ['0.12', named(OF_0_12), [9, 10, 11, 12]],
  ['0.13', abilityLabels([13]), [9, 10, 11, 12, 13]],
  ['a later release', { 'com.swarmkit.can.protocol': '100' }, [9, 10, 11, 12, 13, 14]],
])('knows the protocol level of %s', (_name, labels, levels) => {
  const node = create(NodeSchema, { description: { engine: { labels } } });
  expect([9, 10, 11, 12, 13, 14].filter((level) => hasAbility(node, level))).toEqual(levels);
});

it('announces the level, and the labels that earlier releases read', () => {
  expect(abilityLabels([PROTOCOL_LEVEL])).toEqual({
    ...named(OF_0_12),
    'com.swarmkit.can.protocol': `${PROTOCOL_LEVEL}`,
  });
});
