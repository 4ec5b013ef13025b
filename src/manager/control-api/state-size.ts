// A manager that joins gets the whole state in one snapshot. So the state must stay small enough to be received.
import {
  AnnotationsSchema,
  encodedLength,
  ServiceSchema,
  TaskSpecSchema,
  type Annotations,
  type Config,
  type Resource,
  type Secret,
  type Service,
} from '../../api/index.js';
import { cached, humanSize, refusal } from '../../base/index.js';
import { memoryOf, smallestManager } from '../../specs/task-capacity.js';
import type { ReadTransaction } from '../../store/index.js';

/** A manager receives snapshots of up to 1 GiB. The rest of that is for ended tasks and for the other tables. */
const STATE_BYTES_MAX = 640 * 2 ** 20;

/** While it receives a snapshot, a manager has the old state, the message and the new state in memory. */
const COPIES_IN_MEMORY = 4;

/** Any manager holds this. An executor of the library may report less memory than its machine has. */
const STATE_BYTES_ALWAYS = 128 * 2 ** 20;

/** What a task has besides the spec and the annotations of its service. */
const TASK_BYTES = 300;

/** A change that adds no more is never refused, so that a swarm with too large a state can be repaired. */
const SMALL_BYTES = 4_096;

const bytesOfPayload = cached(
  ({ spec }: Config | Secret) => (spec?.data.length ?? 0) + bytesOfAnnotations(spec?.annotations),
);
const bytesOfResource = cached(
  ({ payload, annotations }: Resource) => (payload?.value.length ?? 0) + bytesOfAnnotations(annotations),
);

/** In a snapshot, each task has its own copy of the spec. */
export const bytesWithTasks = cached((service: Service): number => {
  const { task, annotations } = service.spec ?? {};
  const copied = (task === undefined ? 0 : encodedLength(TaskSpecSchema, task)) + bytesOfAnnotations(annotations);
  return encodedLength(ServiceSchema, service) + wantedTasks(service) * (TASK_BYTES + copied);
});

/** The size of the state's snapshot once all replicas exist, without ended tasks. */
export function stateBytes(tx: ReadTransaction): number {
  return (
    tx.sum('config', bytesOfPayload) +
    tx.sum('secret', bytesOfPayload) +
    tx.sum('resource', bytesOfResource) +
    tx.sum('service', bytesWithTasks)
  );
}

/** A global service is not counted: it has no number that a user could mistype. */
export function wantedTasks(service: Service | undefined): number {
  const mode = service?.spec?.mode;
  if (mode?.case === 'replicated') return Number(mode.value.replicas);
  return mode?.case === 'replicatedJob' ? Number(mode.value.totalCompletions) : 0;
}

/** Refuses a change from one result of {@link stateBytes} to another, if no new manager could receive the latter. */
export function checkStateGrowth(tx: ReadTransaction, before: number, after: number): void {
  if (after - before <= SMALL_BYTES || after <= STATE_BYTES_ALWAYS) return;
  const smallest = smallestManager(tx);
  const ofMemory = smallest === undefined ? Infinity : Math.floor(memoryOf(smallest) / COPIES_IN_MEMORY);
  const bytesMax = Math.min(STATE_BYTES_MAX, Math.max(STATE_BYTES_ALWAYS, ofMemory));
  if (after <= bytesMax) return;
  throw refusal(
    `the swarm's state would have ${humanSize(BigInt(after))}, and a manager can receive ${humanSize(BigInt(bytesMax))}: remove configs ` +
      'or secrets, or ask for fewer replicas, each of which has a copy of its variables and labels',
  );
}

function bytesOfAnnotations(annotations: Annotations | undefined): number {
  return annotations === undefined ? 0 : encodedLength(AnnotationsSchema, annotations);
}
