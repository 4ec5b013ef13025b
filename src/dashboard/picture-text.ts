import { LONG_STEP, type Pace } from '../base/index.js';
import { packTasks } from './model/packed-tasks.js';
import type { Changes } from './model/rows.js';

/** Tasks that are encoded at once. */
const TASKS_AT_ONCE = 4_000;

/** The whole swarm as JSON for browsers. The manager continues with its other work meanwhile. */
export async function pictureText(whole: Changes, pace: Pace): Promise<string> {
  const { task: tasks = [], ...put } = whole.put ?? {};
  const others = JSON.stringify({ ...whole, put });
  const packed: string[] = [];
  for (let from = 0; from < tasks.length; from += TASKS_AT_ONCE) {
    if (pace.isDue(LONG_STEP)) await pace.rest();
    packed.push(JSON.stringify(packTasks(tasks.slice(from, from + TASKS_AT_ONCE), whole.atMs)));
  }
  return `${others.slice(0, -1)},"tasks":[${packed.join(',')}]}`;
}
