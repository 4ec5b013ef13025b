import {
  create,
  Deployments,
  NAMESPACE_LABEL,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  type ServiceSpec,
} from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { createClient } from '../../src/rpc/index.js';
import type { ServiceWorld } from '../scenarios/harness/service-world.js';

/** The image of each service of the stack `shop`. `migrate` is a job, after which `web` and `worker` start. */
export type Images = Partial<Record<'db' | 'migrate' | 'web' | 'worker', string>>;

/** The labels of containers whose image begins with `slow`. */
const PATIENT = { 'com.swarmkit.first-start': 'patient' };

/** Keeps a failed deployment as it is, for tests about that state. */
const PAUSES = { 'com.swarmkit.stack.on-failure': 'pause' };

export function shopSpec(name: string, image: string, labels: Readonly<Record<string, string>> = {}): ServiceSpec {
  const isJob = name === 'migrate';
  const after = name === 'db' ? {} : { 'com.swarmkit.after': isJob ? 'db' : 'migrate' };
  return create(ServiceSpecSchema, {
    annotations: { name: `shop_${name}`, labels: { [NAMESPACE_LABEL]: 'shop', ...PAUSES, ...after, ...labels } },
    task: {
      runtime: {
        case: 'container',
        value: { image, env: ['PASSWORD=hunter2'], labels: image.startsWith('slow') ? PATIENT : {} },
      },
      ...(isJob && { restart: { condition: RestartPolicy_RestartCondition.NONE } }),
    },
    mode: isJob
      ? { case: 'replicatedJob', value: { totalCompletions: 1n, maxConcurrent: 1n } }
      : { case: 'replicated', value: { replicas: 1n } },
  });
}

/** Sends the stack as swarmctl does, by `ann@laptop`. */
export async function deployShop(
  world: ServiceWorld,
  images: Images,
  labels: Partial<Record<keyof Images, Record<string, string>>> = {},
): Promise<void> {
  const all = { db: 'db:1', migrate: 'good', web: 'web:1', worker: 'worker:1', ...images };
  const items = Object.entries(all).map(([name, image]) => ({
    object: { case: 'service' as const, value: shopSpec(name, image, labels[name as keyof Images]) },
  }));
  const order = { id: `order${world.store.version}`, account: 'ann@laptop', commit: 'abc123' };
  const requests = ReadableStream.from([{ stack: 'shop', order, takeOver: true, declared: { items } }]);
  await world.wait(createClient(Deployments, world.channel()).deployStack(requests, { signal: NEVER }));
}
