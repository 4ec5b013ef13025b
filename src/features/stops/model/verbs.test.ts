import { expect, it } from 'vitest';

import { create, nameOf, ServiceSchema } from '../../../api/index.js';
import { NETWORK_MODE_LABEL } from '../../../specs/labels.js';
import { AFTER_LABEL } from '../../start-order/model/index.js';
import { dependenciesIn, selectServices } from './verbs.js';

const service = (name: string, after = '', labels = {}) =>
  create(ServiceSchema, {
    spec: {
      annotations: { name, labels: { [AFTER_LABEL]: after } },
      task: { runtime: { case: 'container', value: { labels } } },
    },
  });

it('stops a sidecar before its owner, and leaves other dependents running', () => {
  const vpn = service('vpn');
  const stack = [vpn, service('side', 'vpn', { [NETWORK_MODE_LABEL]: 'service:vpn' }), service('web', 'vpn')];
  expect(selectServices('stop', stack, [vpn]).services.map(nameOf)).toEqual(['side', 'vpn']);
});

it('lets no member of a cycle wait for another', () => {
  const stack = [service('a', 'b'), service('b', 'a')];
  expect(stack.map(dependenciesIn(stack))).toEqual([[], []]);
});
