import { expect, it } from 'vitest';

import { create, NodeRole, NodeSchema } from '../../../api/index.js';
import { removalSteps } from './removal-steps.js';

const { MANAGER, WORKER } = NodeRole;

it.each([
  ['a worker', WORKER, MANAGER, []],
  ['one of two managers', MANAGER, MANAGER, ['update', 'demote', 'ls']],
  ['the only manager', MANAGER, WORKER, ['promote', 'update', 'demote', 'ls']],
])('lists the commands that remove %s, with the context', (_name, role, otherRole, first) => {
  const node = create(NodeSchema, { spec: { desiredRole: role } });
  const other = create(NodeSchema, { spec: { desiredRole: otherRole } });
  const text = removalSteps(node, 'old', [node, other], { socket: '', context: 'prod' });
  expect(text.match(/(?<=swarmctl --context prod node |docker \w+ )\w+/g)).toEqual([
    ...first,
    'leave',
    'rm',
    'activate',
  ]);
});
