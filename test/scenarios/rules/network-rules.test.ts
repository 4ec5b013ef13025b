import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { ServiceSchema, TaskSchema, TaskState, type Task } from '../../../src/api/index.js';
import { NetworkRules } from './network-rules.js';

function task(id: string, addr: string, state = TaskState.RUNNING): Task {
  return create(TaskSchema, { id, status: { state }, networks: [{ network: { id: 'n' }, addresses: [addr] }] });
}

function commit(...objects: readonly Task[]): NetworkRules {
  const rules = new NetworkRules();
  for (const object of objects) rules.event({ kind: 'create', table: 'task', object });
  rules.event({ kind: 'commit', version: 1n });
  return rules;
}

it('find an address with two holders, with and without its prefix', () => {
  expect(() => commit(task('a', '10.0.1.3/24'), task('b', '10.0.1.3'))).toThrow(
    'address 10.0.1.3 of network n belongs to a and b',
  );
  expect(() => commit(task('a', '10.0.1.3/24'), task('b', '10.0.1.4/24'))).not.toThrow();
  expect(() => commit(task('a', '10.0.1.3/24', TaskState.FAILED), task('b', '10.0.1.3/24'))).not.toThrow();
});

it('find a port that two services publish', () => {
  const rules = commit();
  for (const id of ['a', 'b']) {
    const object = create(ServiceSchema, { id, endpoint: { ports: [{ publishedPort: 80 }] } });
    rules.event({ kind: 'create', table: 'service', object });
  }
  expect(() => rules.event({ kind: 'commit', version: 2n })).toThrow('port 80 of protocol 0 belongs to a and b');
});

it('find an assigned task without an address', () => {
  const object = create(TaskSchema, {
    id: 'a',
    status: { state: TaskState.ASSIGNED },
    spec: { networks: [{ target: 'n' }] },
  });
  expect(() => commit(object)).toThrow('task a has addresses in 0 of its 1 networks');
});
