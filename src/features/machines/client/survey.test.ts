import { expect, it } from 'vitest';

import { MEMBER_OF_LABEL } from '../../../specs/labels.js';
import { parseMembers } from './survey.js';

it('lists a service that is scaled to 0 as a member that is not healthy', () => {
  const Spec = { Name: 'db3', Labels: { [MEMBER_OF_LABEL]: 'db' }, Mode: { Replicated: { Replicas: 0 } } };
  expect(parseMembers(JSON.stringify([[{ ID: 's3', Spec }], []]))).toEqual([
    { group: '/db', name: 'db3', nodeId: undefined },
  ]);
});
