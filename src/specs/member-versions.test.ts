import { expect, it } from 'vitest';

import { create, TaskSpecSchema, type TaskSpec } from '../api/index.js';
import { sharesChange } from './member-versions.js';

function spec(name: string, { image = 'db:1', config = 'c1', level = '1', forceUpdate = 0n } = {}): TaskSpec {
  const configs = [{ configId: config, target: { case: 'file', value: { name: '/etc/db.yml' } } } as const];
  const value = { image, hostname: name, env: [`NAME=${name}`, `LEVEL=${level}`], configs };
  return create(TaskSpecSchema, { runtime: { case: 'container', value }, forceUpdate });
}

type Settings = Parameters<typeof spec>[1];

it.each<[string, boolean, [Settings, Settings], [Settings | 'new', Settings]]>([
  ['the same image', true, [{}, { image: 'db:2' }], [{}, { image: 'db:2' }]],
  ['the same config', true, [{}, { config: 'c2' }], [{}, { config: 'c2' }]],
  ['the same variable since its creation', true, [{}, { level: '2' }], ['new', { level: '2' }]],
  ['one of two changes', true, [{}, { image: 'db:2', level: '2' }], [{}, { level: '2' }]],
  ['a new config of its own', true, [{ config: 'a1' }, { config: 'a2' }], [{ config: 'b1' }, { config: 'b2' }]],
  ['another new image', false, [{}, { image: 'db:2' }], [{}, { image: 'db:3' }]],
  ['a change of something else', false, [{}, { image: 'db:2' }], [{}, { level: '2' }]],
  ['its old config of its own', false, [{ config: 'a1' }, { config: 'a2' }], ['new', { config: 'b1' }]],
  ['the same restart', false, [{}, { forceUpdate: 1n }], [{}, { forceUpdate: 1n }]],
])('a member with %s shares the change: %s', (_what, shares, [before, after], [otherBefore, otherAfter]) => {
  const other = {
    before: otherBefore === 'new' ? undefined : spec('db2', otherBefore),
    after: spec('db2', otherAfter),
  };
  expect(sharesChange({ before: spec('db1', before), after: spec('db1', after) }, other)).toBe(shares);
});
