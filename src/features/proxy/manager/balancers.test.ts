import { expect, it } from 'vitest';

import { create, FailingReplicaSchema, ServiceSchema, TaskSchema, TaskState } from '../../../api/index.js';
import { HOST_LABEL, hostsOf, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';
import { balancersOf } from './balancers.js';
import type { Split } from './splits.js';

const annotations = { name: 'shop_web', labels: { [HOST_LABEL]: 'shop.example.org:8000' } };
const service = create(ServiceSchema, { id: 'web', spec: { annotations } });
const route = { ...hostsOf(service.spec)[0], service, backend: '10.0.0.100:8000', problem: '' } as Route;

const tasks = [1, 2, 3].map((slot) =>
  create(TaskSchema, {
    id: `task${slot}`,
    serviceId: service.id,
    serviceAnnotations: annotations,
    desiredState: TaskState.RUNNING,
    networks: [{ network: { id: 'proxy' }, addresses: [`10.0.0.${slot}/24`] }],
  }),
);

const FACTS = { networkId: 'proxy', failingReplicas: [], runningTasks: () => tasks, releaseOf: () => undefined };

it.each([
  ['none fails', [], routeId(route), ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
  ['one fails', ['task2'], routeId(route), ['10.0.0.1', '10.0.0.3']],
  ['one fails on another route', ['task2'], 'other', ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
  ['all fail', ['task1', 'task2', 'task3'], routeId(route), ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
])('chooses the replicas that get requests if %s', (_case, failingIds, id, addresses) => {
  const failingReplicas = failingIds.map((taskId) => create(FailingReplicaSchema, { taskId, routeId: id }));
  const [balancer] = balancersOf([route], { ...FACTS, failingReplicas });
  expect(balancer?.tasks.filter(({ isExcluded }) => !isExcluded).map(({ address }) => address)).toEqual(addresses);
});

it.each([
  ['a joining task gets none', 'task3', [], [500_000, 500_000, 0]],
  ['each version shares its part', '', [], [375_000, 375_000, 250_000]],
  ['the new version takes over from failing old tasks', 'task3', ['task1', 'task2'], [0, 0, 1_000_000]],
])('splits the requests so that %s', (_case, joiningId, failingIds, weights) => {
  const failingReplicas = failingIds.map((taskId) => create(FailingReplicaSchema, { taskId, routeId: routeId(route) }));
  const split: Split = {
    isNew: ({ id }) => id === 'task3',
    isJoining: ({ id }) => id === joiningId,
    shareOfNew: (newTasks, oldTasks) => (oldTasks === 0 ? 1 : newTasks / 4),
  };
  const [balancer] = balancersOf([route], {
    ...FACTS,
    failingReplicas,
    releaseOf: () => ({ countPeriodMs: 1, split }),
  });
  expect(balancer?.tasks).toMatchObject(weights.map((weight) => ({ weight, isExcluded: weight === 0 })));
});
