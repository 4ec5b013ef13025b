import { Mount_Type, NAMESPACE_LABEL } from '../../src/api/index.js';
import { HOST_LABEL } from '../../src/features/proxy/model/labels.js';
import { enabledProxy } from '../../src/features/proxy/model/records.js';
import { swarmctl } from './commands.js';
import { withLongLists } from './long-lists.js';
import type { SweptSwarm } from './swept-swarm.js';
import { CALL, type Declared, type Target } from './target.js';

/** Long enough for a node to count as lost, and for findings to appear. */
const OUTAGE_MS = 90_000;

/** What a swarm has, of which something grows. */
export interface Load {
  /** The benchmark measures this size and ten times that. */
  readonly usualSize: number;
  /** The workers in the pool `main`. */
  readonly workers?: (size: number) => number;
  /** The tasks that are kept for each replica. Otherwise the uses that restart 30,000 would leave 150,000. */
  readonly history?: number;
  /** The services of the stack `shop`. */
  readonly services: (size: number) => Readonly<Record<string, Declared>>;
  /** What happens after its deployment. */
  readonly afterwards?: (target: Target, size: number) => Promise<unknown>;
}

const range = (count: number): readonly number[] => Array.from({ length: count }, (_, at) => at);

export const LOADS: Readonly<Record<string, Load>> = {
  'replicas run': { usualSize: 3_000, history: 1, services: (size) => ({ web: { replicas: size } }) },
  'replicas crash': { usualSize: 50, services: (size) => ({ web: { replicas: size, image: 'crash' } }) },
  'replicas fit nowhere': {
    usualSize: 3_000,
    history: 1,
    services: (size) => ({ web: { replicas: size, pool: 'none' } }),
  },
  'replicas wait for a lost node': {
    usualSize: 3_000,
    history: 1,
    services: (size) => ({ web: { replicas: size, pool: 'lost' } }),
    afterwards: async ({ swarm }) => {
      swarm.loseWorker('lost');
      await swarm.pass(OUTAGE_MS);
    },
  },
  'services in small stacks': {
    usualSize: 300,
    services: () => ({ web: { replicas: 2 } }),
    afterwards: async (target, size) => {
      const { swarm } = target;
      await swarmctl(target, 'proxy enable --detach', swarm.signal);
      for (const at of range(size / STACK.length)) await createStack(swarm, `stack${at}`);
      await swarm.pass(OUTAGE_MS);
    },
  },
  'services in one stack': {
    usualSize: 30,
    services: (size) => Object.fromEntries(range(size).map((at) => [at === 0 ? 'web' : `web${at}`, { replicas: 1 }])),
  },
  nodes: { usualSize: 100, workers: (size) => size, services: (size) => ({ web: { replicas: size }, agent: {} }) },
  'entries in each list of a spec': {
    usualSize: 50,
    services: () => ({ web: { replicas: 1 } }),
    afterwards: async (target, size) => {
      const spec = await withLongLists(target, size);
      const { id: serviceId = '', meta } = target.service ?? {};
      await target.swarm.control.updateService({ serviceId, serviceVersion: meta?.version, spec }, CALL);
    },
  },
};

/** Two services of each small stack fit no node. */
const STACK = [
  { name: 'db', image: 'postgres:17', pool: 'main', files: '/var/lib/postgresql/data' },
  { name: 'web', image: 'web:1', pool: 'main', files: '/uploads' },
  { name: 'api', image: 'api:1', pool: 'main' },
  { name: 'worker', image: 'api:1', pool: 'none' },
  { name: 'mail', image: 'mail:1', pool: 'none' },
];

/** Makes the calls of `docker stack deploy`. The stack has a host name if the swarm has a proxy. */
export async function createStack({ control, cluster }: SweptSwarm, stack: string): Promise<void> {
  const labels = { [NAMESPACE_LABEL]: stack };
  const secretName = `${stack}_password`;
  const { secret } = await control.createSecret(
    { spec: { annotations: { name: secretName, labels }, data: new Uint8Array(8) } },
    CALL,
  );
  const secrets = [
    { secretId: secret?.id ?? '', secretName, target: { case: 'file', value: { name: 'password' } } } as const,
  ];
  for (const { name, image, pool, files } of STACK) {
    const mounts =
      files === undefined
        ? []
        : [{ type: Mount_Type.VOLUME, source: `${stack}_${name}`, target: files, volumeOptions: { labels } }];
    const task = {
      runtime: { case: 'container', value: { image, labels, secrets, mounts } } as const,
      placement: { constraints: [`node.labels.pool==${pool}`] },
    };
    const mode = { case: 'replicated', value: { replicas: 1n } } as const;
    const site = name === 'web' && cluster.view(enabledProxy) && { [HOST_LABEL]: `${stack}.example.org` };
    await control.createService(
      { spec: { annotations: { name: `${stack}_${name}`, labels: { ...labels, ...site } }, task, mode } },
      CALL,
    );
  }
}
