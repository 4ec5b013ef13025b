import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, test } from 'vitest';

import { expandTaskSpec } from '../../../agent/template/expand.js';
import {
  containerOfSpec,
  create,
  Mount_Type,
  NodeDescriptionSchema,
  RestartPolicy_RestartCondition,
  ServiceSchema,
  TaskSchema,
  TaskState,
  type ContainerSpecSchema,
  type Service,
} from '../../../api/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { commandSpec, type CommandOverrides } from './command-spec.js';

const REQUEST: CommandOverrides = {
  args: [],
  entrypoint: undefined,
  env: [],
  user: undefined,
  dir: undefined,
  tty: false,
};
const VOLUME = { type: Mount_Type.VOLUME, source: '{{.Service.Name}}-{{ .Task.Slot }}', target: '/data' };

function service(container: MessageInitShape<typeof ContainerSpecSchema>, labels = {}, name = 'shop_web'): Service {
  return create(ServiceSchema, {
    id: 'id1',
    spec: {
      annotations: { name, labels: { 'com.docker.stack.namespace': 'shop', ...labels } },
      endpoint: { ports: [{ targetPort: 80, publishedPort: 80 }] },
      task: {
        runtime: { case: 'container', value: container },
        networks: [{ target: 'net', aliases: ['web'] }],
        placement: { constraints: ['node.role==worker'] },
        resources: { limits: { memoryBytes: 9n }, reservations: { memoryBytes: 8n } },
      },
    },
  });
}

test('has what the service has, except what would give it traffic, hold it back or repeat it', () => {
  const kept = { image: 'web', env: ['A=1'], secrets: [{ secretId: 's' }], configs: [{ configId: 'c' }], user: 'www' };
  const labels = {
    'com.swarmkit.publish': '127.0.0.1:80:80',
    'com.swarmkit.devices': '/dev/dri',
    'traefik.enable': '',
  };
  const given = service({ ...kept, labels, hostname: 'web' }, { 'com.swarmkit.after': 'db', 'traefik.enable': '' });
  const { annotations, endpoint, task, mode } = commandSpec(given, [], REQUEST, 'x');
  expect(annotations?.labels).toEqual({ 'com.swarmkit.one-off.of': 'shop_web', 'com.swarmkit.alerts': 'off' });
  expect([endpoint, mode.case]).toEqual([undefined, 'replicatedJob']);
  expect(task).toMatchObject({
    networks: [{ target: 'net', aliases: [] }],
    restart: { condition: RestartPolicy_RestartCondition.NONE },
    resources: { limits: { memoryBytes: 9n }, reservations: { memoryBytes: 0n } },
    runtime: { value: { ...kept, hostname: '', healthcheck: { test: ['NONE'] } } },
  });
  expect(containerOfSpec(task)?.labels).toEqual({ 'com.swarmkit.devices': '/dev/dri' });
});

test.each([
  [{}, ['entry'], ['serve']],
  [{ args: ['seed'] }, ['entry'], ['seed']],
  [{ entrypoint: 'sh' }, ['sh'], []],
])('replaces the command as Docker does: %j', (overrides, command, args) => {
  const { task } = commandSpec(service({ command: ['entry'], args: ['serve'] }), [], { ...REQUEST, ...overrides }, 'x');
  expect(containerOfSpec(task)).toMatchObject({ command, args });
});

test("expands templates as for the first replica, and leaves the user's variables as they are", () => {
  const given = service({ mounts: [VOLUME], env: ['ME={{.Service.Name}}.{{.Task.Slot}}', 'B=old'] });
  const { task: spec, annotations } = commandSpec(given, [], { ...REQUEST, env: ['B={{.Node.ID}}'] }, 'x');
  const task = { ...create(TaskSchema), spec, serviceAnnotations: annotations };
  expect(containerOfSpec(expandTaskSpec(task, create(NodeDescriptionSchema)).spec)).toMatchObject({
    env: ['ME=shop_web.1', 'B={{.Node.ID}}'],
    mounts: [{ source: 'shop_web-1' }],
  });
});

test.each([
  ['a volume', { mounts: [VOLUME] }, {}, 'node.id==n1'],
  ['a bind mount', { mounts: [{ type: Mount_Type.BIND, source: '/srv' }] }, {}, 'node.id==n1'],
  ['a volume whose node the leader knows', { mounts: [VOLUME] }, { 'com.swarmkit.data': 'stay' }, 'node.role==worker'],
  ['no files', {}, {}, 'node.role==worker'],
])('is placed for a service with %s', (_, container, labels, constraint) => {
  const tasks = [
    { slot: 2n, nodeId: 'n2', status: { state: TaskState.RUNNING } },
    { slot: 1n, nodeId: 'n0', status: { state: TaskState.FAILED } },
    { slot: 1n, nodeId: 'n1', status: { state: TaskState.RUNNING } },
  ].map((task) => create(TaskSchema, task));
  expect(commandSpec(service(container, labels), tasks, REQUEST, 'x').task?.placement?.constraints).toEqual([
    constraint,
  ]);
});

test('has a valid name for the longest name of a service', () => {
  const name = `shop_${'x'.repeat(58)}`;
  const { annotations } = commandSpec(service({}, {}, name), [], REQUEST, '12345678');
  expect([annotations?.name.length, oneOffOf(annotations)]).toEqual([63, name]);
});
