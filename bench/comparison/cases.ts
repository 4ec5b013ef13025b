/** A row of the table in docs/internals/performance.md. */
export interface Case {
  readonly work: string;
  readonly agents: 'real' | 'simulated' | 'none';
  readonly unit: string;
  /** Limits of our figure divided by stock's. */
  readonly atMost?: number;
  readonly atLeast?: number;
}

/** The rows, by the part that measures them. */
export const CASES = {
  deploy: {
    running: { work: '`stack deploy` of 10 services on 3 networks', agents: 'real', unit: 's', atMost: 0.9 },
    floor: { work: 'the same containers without an orchestrator', agents: 'none', unit: 's' },
  },
  'large-deploy': {
    running: { work: '`stack deploy` of 100 services on 30 networks', agents: 'real', unit: 's', atMost: 1 },
  },
  rolling: {
    updated: { work: 'rolling update of 20 replicas, 5 at a time', agents: 'real', unit: 's', atMost: 0.7 },
  },
  network: {
    throughput: { work: 'throughput between tasks on two hosts', agents: 'real', unit: 'Gbit/s', atLeast: 0.9 },
    roundTrip: { work: 'round trip between them', agents: 'real', unit: 'µs', atMost: 1.1 },
  },
  worker: {
    memory: { work: 'memory of an idle worker, engine included', agents: 'real', unit: 'MiB' },
  },
  'idle-worker': {
    ten: { work: 'processor time of an idle worker in a minute, 10 services', agents: 'real', unit: 'ms', atMost: 1 },
    hundred: { work: 'the same with 100 services', agents: 'real', unit: 'ms', atMost: 1 },
    memory: { work: 'its private memory with 10 services, engine included', agents: 'real', unit: 'MiB', atMost: 1.8 },
  },
  tasks: {
    thousand: { work: '1,000 tasks start', agents: 'simulated', unit: 'ms', atMost: 0.6 },
    tenThousand: { work: '10,000 tasks start', agents: 'simulated', unit: 'ms', atMost: 0.6 },
    memory: { work: 'memory of their manager', agents: 'simulated', unit: 'MiB' },
  },
  'large-swarm': {
    running: { work: '30,000 tasks start on 1,000 agents', agents: 'simulated', unit: 's', atMost: 1 },
    memory: { work: 'memory of their manager', agents: 'simulated', unit: 'MiB' },
  },
  services: {
    running: { work: '200 services of 5 tasks start', agents: 'simulated', unit: 'ms', atMost: 1 },
    written: { work: 'bytes written to disk for them', agents: 'simulated', unit: 'MiB' },
  },
  'services-in-turn': {
    running: { work: 'the same, created 16 at a time', agents: 'simulated', unit: 'ms', atMost: 1 },
    own: { work: 'bytes that the manager writes for them', agents: 'simulated', unit: 'MiB', atMost: 2 },
    written: { work: 'bytes that reach the disk', agents: 'simulated', unit: 'MiB', atMost: 2 },
  },
  'frozen-disk': {
    kept: {
      work: "of 5 tasks, those that outlast 60 s of a worker's frozen disk",
      agents: 'real',
      unit: 'tasks',
      atLeast: 1,
    },
  },
  idle: {
    memory: { work: 'memory of a manager with 100 idle agents', agents: 'simulated', unit: 'MiB' },
  },
  calls: {
    create: { work: 'one call creates a service', agents: 'simulated', unit: 'ms', atMost: 2 },
    list: { work: 'one call lists the nodes', agents: 'simulated', unit: 'ms', atMost: 2 },
  },
  startup: {
    pingMs: { work: 'a new manager starts, until it answers', agents: 'none', unit: 'ms', atMost: 2 },
    restartMs: { work: 'a manager restarts, until it is ready', agents: 'none', unit: 'ms', atMost: 2 },
  },
  failover: {
    written: { work: 'first write after the leader of three is killed', agents: 'none', unit: 's' },
  },
} as const satisfies Readonly<Record<string, Readonly<Record<string, Case>>>>;

export type Part = keyof typeof CASES;

/** The figures of each round. */
export type Rounds<Key extends PropertyKey = string> = Partial<
  Record<'ours' | 'stock', readonly Readonly<Record<Key, number>>[]>
>;

export type RoundsOf<P extends Part> = Rounds<keyof (typeof CASES)[P]>;

export function isPart(name: string): name is Part {
  return Object.hasOwn(CASES, name);
}
