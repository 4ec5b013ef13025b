/**
 * The least that any manager does for its tasks, in a separate process: `node plain-map.js TASKS`. It keeps them in a
 * `Map`, and finds and replaces each one as often as a manager does until it runs.
 */
import { create, TaskSchema, TaskState, TaskStatusSchema, type Task } from '../../src/api/index.js';
import { newId } from '../../src/base/index.js';
import { CryptoRandom } from '../../src/platform/index.js';
import { raisePriority } from '../../src/platform/priority.js';
import { median } from '../surroundings.js';

const STATES = [TaskState.PENDING, TaskState.ASSIGNED, TaskState.RUNNING];
const ROUNDS = 5;

raisePriority();

const random = new CryptoRandom();
const ids = Array.from({ length: Number(process.argv[2]) }, () => newId(random));
process.stdout.write(JSON.stringify(median(Array.from({ length: ROUNDS }, wallMs))));

function wallMs(): number {
  const startedMs = performance.now();
  const tasks = new Map<string, Task>();
  for (const id of ids) tasks.set(id, create(TaskSchema, { id }));
  for (const state of STATES) {
    const status = create(TaskStatusSchema, { state });
    for (const id of ids) tasks.set(id, { ...(tasks.get(id) as Task), status });
  }
  for (const id of ids) tasks.delete(id);
  return performance.now() - startedMs;
}
