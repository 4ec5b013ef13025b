import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  discreteResource,
  namedResource,
  NodeSchema,
  PortConfig_PublishMode,
  TaskSchema,
  TaskState,
  type Task,
} from '../../../src/api/index.js';
import { PlacementRules } from './placement-rules.js';

type TaskInit = Exclude<MessageInitShape<typeof TaskSchema>, Task>;

const NODE = create(NodeSchema, {
  id: 'n',
  description: {
    resources: {
      nanoCpus: 10n,
      memoryBytes: 10n,
      generic: [namedResource('gpu', 'a'), namedResource('gpu', 'b'), discreteResource('fpga', 2n)],
    },
  },
});
const asking = (nanoCpus: bigint, memoryBytes = 0n): TaskInit => ({
  spec: { resources: { reservations: { nanoCpus, memoryBytes } } },
});
const claiming = (...assignedGenericResources: ReturnType<typeof namedResource>[]): TaskInit => ({
  assignedGenericResources,
});
const port: TaskInit = { endpoint: { ports: [{ publishedPort: 80, publishMode: PortConfig_PublishMode.HOST }] } };
const limited: TaskInit = { spec: { placement: { maxReplicas: 1n } } };

it.each<readonly [string, TaskInit, TaskInit, string | undefined]>([
  ['CPUs that fit', asking(5n), asking(5n), undefined],
  ['too many CPUs', asking(5n), asking(6n), 'nanoCpus'],
  ['too much memory', asking(0n, 5n), asking(0n, 6n), 'memoryBytes'],
  ['two units', claiming(namedResource('gpu', 'a')), claiming(namedResource('gpu', 'b')), undefined],
  ['a unit twice', claiming(namedResource('gpu', 'a')), claiming(namedResource('gpu', 'a')), 'is claimed'],
  ['a count beyond the offer', claiming(discreteResource('fpga', 2n)), claiming(discreteResource('fpga', 1n)), 'fpga'],
  ['a host port twice', port, port, 'host port'],
  ['a replica too many', limited, limited, 'too many'],
  ['a replica after one that is stopping', { ...limited, desiredState: TaskState.SHUTDOWN }, limited, undefined],
  ['a host port after its holder has ended', { ...port, status: { state: TaskState.FAILED } }, port, undefined],
])('%s', (_what, first, second, problem) => {
  const rules = new PlacementRules();
  rules.event({ kind: 'create', table: 'node', object: NODE });
  const task = (id: string, init: TaskInit): Task =>
    create(TaskSchema, {
      id,
      serviceId: 's',
      nodeId: 'n',
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.ASSIGNED },
      ...init,
    });
  rules.event({ kind: 'create', table: 'task', object: task('1', first) });
  rules.event({ kind: 'commit', version: 1n });
  rules.event({ kind: 'create', table: 'task', object: task('2', second) });
  const check = (): void => rules.event({ kind: 'commit', version: 2n });
  if (problem === undefined) expect(check).not.toThrow();
  else expect(check).toThrow(problem);
});
