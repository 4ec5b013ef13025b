import { expect, it } from 'vitest';

import { create, NodeSchema } from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { RELABEL_LABEL } from '../../../specs/labels.js';
import { parseRelabels, SELINUX_ABILITY } from '../../../specs/relabels.js';
import { Remarks } from './remarks.js';
import { translate } from './translate.js';

function labelWith(workerAbilities: readonly string[]): string | undefined {
  const nodes = [[], workerAbilities].map((abilities) =>
    create(NodeSchema, { description: { engine: { labels: abilityLabels([PROTOCOL_LEVEL, ...abilities]) } } }),
  );
  const volumes = [
    { type: 'bind', source: '/a', target: '/own,files', bind: { selinux: 'Z' } },
    { type: 'bind', source: '/b', target: '/shared', bind: { selinux: 'z' } },
    { type: 'bind', source: '/c', target: '/plain' },
  ];
  const place = { directory: '/srv', nodeId: 'n', architecture: 'x86_64', hostnames: new Map() };
  const target = { ...place, services: [], records: [], nodes };
  const file = translate({ name: 'shop', services: { web: { volumes } } }, target, new Remarks());
  return file.services['web']?.labels[RELABEL_LABEL];
}

it('passes :z and :Z on if any node uses SELinux', () => {
  expect(Object.fromEntries(parseRelabels(labelWith([SELINUX_ABILITY]) ?? ''))).toEqual({
    '/own,files': 'Z',
    '/shared': 'z',
  });
  expect(labelWith([])).toBeUndefined();
});

it.each(['', '/data', 'data:z', '/data:ro', '/a:z,b'])('refuses the label "%s"', (value) => {
  expect(() => parseRelabels(value)).toThrow('each with :z or :Z');
});
