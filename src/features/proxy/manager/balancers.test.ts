import { expect, it } from 'vitest';

import { create, FailingReplicaSchema, ServiceSchema, TaskSchema, TaskState } from '../../../api/index.js';
import { HOST_LABEL, hostsOf, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';
import { balancersOf } from './balancers.js';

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

it.each([
  ['none fails', [], routeId(route), ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
  ['one fails', ['task2'], routeId(route), ['10.0.0.1', '10.0.0.3']],
  ['one fails on another route', ['task2'], 'other', ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
  ['all fail', ['task1', 'task2', 'task3'], routeId(route), ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
])('chooses the replicas that get requests if %s', (_case, failingIds, id, addresses) => {
  const failingReplicas = failingIds.map((taskId) => create(FailingReplicaSchema, { taskId, routeId: id }));
  const [balancer] = balancersOf([route], { networkId: 'proxy', failingReplicas, runningTasks: () => tasks });
  expect(balancer?.tasks.filter(({ isExcluded }) => !isExcluded).map(({ address }) => address)).toEqual(addresses);
});
