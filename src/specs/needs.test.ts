import { expect, it } from 'vitest';

import { create, NodeSchema, TaskSpecSchema } from '../api/index.js';
import { abilityLabels, CONTAINERS_ABILITY, SINCE_0_12, SINCE_0_13, type Ability } from './abilities.js';
import { PREVIEW_LABEL } from './labels.js';
import { lackWords, needsOf } from './needs.js';

it('keeps a preview from stock and older nodes', () => {
  const spec = create(TaskSpecSchema, { runtime: { case: 'container', value: { labels: { [PREVIEW_LABEL]: '' } } } });
  const lack = (...abilities: Ability[]) =>
    lackWords(needsOf(spec), create(NodeSchema, { description: { engine: { labels: abilityLabels(abilities) } } }));
  expect(lack()).toBe('cannot isolate a preview: it runs stock Docker');
  expect(lack(SINCE_0_12, CONTAINERS_ABILITY)).toBe('cannot isolate a preview: upgrade swarmd');
  expect(lack(SINCE_0_13)).toBe('');
});
