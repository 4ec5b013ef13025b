import { expect, it } from 'vitest';

import { create, NodeSchema } from '../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from './abilities.js';
import { awaitsUpgrade, isStock, runsSwarmd } from './node-programs.js';
import { isTooOld, OLDEST_LEVEL } from './oldest-release.js';

const can = (abilities: Record<string, string>) =>
  Object.fromEntries(Object.entries(abilities).map(([name, value]) => [`com.swarmkit.can.${name}`, value]));

it.each([
  ['stock Docker', {}, [isStock]],
  ['a stored description without a level', can({ labels: 'true' }), [runsSwarmd, awaitsUpgrade, isTooOld]],
  ['one with a low level', can({ labels: 'true', protocol: '14' }), [runsSwarmd, awaitsUpgrade, isTooOld]],
  ['the previous release', can({ labels: 'true', protocol: `${OLDEST_LEVEL}` }), [runsSwarmd, awaitsUpgrade]],
  ['this release', abilityLabels([PROTOCOL_LEVEL]), [runsSwarmd]],
  ['a later release', can({ protocol: '100' }), [runsSwarmd]],
])('knows the program of %s', (_name, labels, wanted) => {
  const node = create(NodeSchema, { description: { engine: { labels } } });
  expect([isStock, runsSwarmd, awaitsUpgrade, isTooOld].filter((is) => is(node))).toEqual(wanted);
});

it('announces the level, and the names in stored nodes and constraints', () => {
  const names = { compose: 'true', labels: 'true', 'run-once': 'true', folders: 'true' };
  expect(abilityLabels([PROTOCOL_LEVEL])).toEqual(can({ ...names, protocol: `${PROTOCOL_LEVEL}` }));
});
