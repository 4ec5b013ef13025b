import { expect, it } from 'vitest';

import { create, NodeSchema, TaskSpecSchema } from '../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL, type Ability } from './abilities.js';
import { PREVIEW_LABEL } from './labels.js';
import { lackWords, needsOf } from './needs.js';

it('keeps a preview from stock nodes', () => {
  const spec = create(TaskSpecSchema, { runtime: { case: 'container', value: { labels: { [PREVIEW_LABEL]: '' } } } });
  const lack = (...abilities: Ability[]) =>
    lackWords(needsOf(spec), create(NodeSchema, { description: { engine: { labels: abilityLabels(abilities) } } }));
  expect(lack()).toBe('cannot isolate a preview: it runs stock Docker');
  expect(lack(PROTOCOL_LEVEL)).toBe('');
});
