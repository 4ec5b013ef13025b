import { expect, it } from 'vitest';

import {
  discreteResource,
  Mount_Type,
  namedResource,
  NodeSpec_Availability,
  NodeStatus_State,
  PortConfig_Protocol,
  PortConfig_PublishMode,
} from '../../api/index.js';
import { Pipeline } from './filters.js';
import { NodeInfo } from './node-info.js';
import { requirementsOf } from './requirements.js';
import { node, runningTask, task, type NodeInit, type TaskInit } from './objects.test-helper.js';
import { VolumeSet } from './volume-set.js';

const reserving = (reservations: NonNullable<object>): TaskInit => ({ spec: { resources: { reservations } } });
const offering = (resources: NonNullable<object>): NodeInit => ({ description: { resources } });
const port = (publishedPort: number, protocol: PortConfig_Protocol): TaskInit => ({
  endpoint: { ports: [{ publishedPort, protocol, publishMode: PortConfig_PublishMode.HOST }] },
});

interface Case {
  readonly words: string;
  readonly filter: string;
  readonly node?: NodeInit;
  readonly task?: TaskInit;
  readonly running?: TaskInit;
}

const CASES: readonly Case[] = [
  {
    words: 'the node is down: heartbeat failure',
    filter: 'ready',
    node: { status: { state: NodeStatus_State.DOWN, message: 'heartbeat failure' } },
  },
  { words: 'the node is unknown', filter: 'ready', node: { status: { state: NodeStatus_State.UNKNOWN } } },
  {
    words: 'the node is paused: it keeps its tasks and takes no new ones',
    filter: 'ready',
    node: { spec: { availability: NodeSpec_Availability.PAUSE } },
  },
  {
    words: 'the node is being drained',
    filter: 'ready',
    node: { spec: { availability: NodeSpec_Availability.DRAIN } },
  },
  {
    words: 'needs 2 CPUs, has 0.5 free; needs 512 MiB of memory, has 100 MiB free',
    filter: 'resources',
    node: offering({ nanoCpus: 500_000_000n, memoryBytes: 100n << 20n }),
    task: reserving({ nanoCpus: 2_000_000_000n, memoryBytes: 512n << 20n }),
  },
  {
    words: 'needs 2 gpu, has 1 free; needs 1 fpga, has 0 free',
    filter: 'resources',
    node: offering({ generic: [namedResource('gpu', 'a'), discreteResource('fpga', 0n)] }),
    task: reserving({ generic: [discreteResource('gpu', 2n), discreteResource('fpga', 1n)] }),
  },
  {
    words: 'has no network plugin weave, no log plugin loki',
    filter: 'plugins',
    node: { description: { engine: { plugins: [{ type: 'Log', name: 'json-file' }] } } },
    task: { networks: [{ network: { driverState: { name: 'weave' } } }], spec: { logDriver: { name: 'loki' } } },
  },
  {
    words:
      'has no network plugin overlay (start swarmd there with --executor docker, or do without: --network host, --publish mode=host)',
    filter: 'plugins',
    task: { networks: [{ network: { driverState: { name: 'overlay' } } }] },
  },
  {
    words: 'node.labels.zone==b does not hold; node.role!=worker does not hold',
    filter: 'constraints',
    node: { spec: { annotations: { labels: { zone: 'a' } } } },
    task: { spec: { placement: { constraints: ['node.labels.zone==b', 'node.hostname!=x', 'node.role!=worker'] } } },
  },
  {
    words: 'needs linux/arm64 or any/s390x, is linux/amd64',
    filter: 'platform',
    node: { description: { platform: { os: 'linux', architecture: 'amd64' } } },
    task: {
      spec: {
        placement: {
          platforms: [
            { os: 'linux', architecture: 'arm64' },
            { os: '', architecture: 's390x' },
          ],
        },
      },
    },
  },
  {
    words: 'needs linux/any, is of unknown platform',
    filter: 'platform',
    task: { spec: { placement: { platforms: [{ os: 'linux', architecture: '' }] } } },
  },
  {
    words: 'host port 53/udp is in use',
    filter: 'host-ports',
    task: port(53, PortConfig_Protocol.UDP),
    running: port(53, PortConfig_Protocol.UDP),
  },
  {
    words: 'has 1 of at most 1 replicas per node',
    filter: 'max-replicas',
    task: { spec: { placement: { maxReplicas: 1n } } },
    running: {},
  },
  {
    words: 'there is no volume data, or it has not been created yet',
    filter: 'volumes',
    task: {
      spec: { runtime: { case: 'container', value: { mounts: [{ type: Mount_Type.CLUSTER, source: 'data' }] } } },
    },
  },
];

it.each(CASES)('$words', ({ words, filter, node: nodeInit, task: taskInit, running }) => {
  const info = new NodeInfo(node('n', nodeInit));
  if (running !== undefined) info.addTask(runningTask('r', 'n', running));
  const pipeline = new Pipeline(requirementsOf(task('t', taskInit)), new VolumeSet());
  expect(pipeline.refusal(info)).toEqual({ filter, detail: words });
});
