import { randomInt } from '../../../src/base/index.js';
import type { Running } from './stage.js';
import type { CarelessUser } from './user.js';

/** The shortest steps of a simulated command take about this long. */
const STEP_MS = 100;

/** A wrong image must cost no request and no task, from the mistake until its correction. */
export async function withoutHarm(user: CarelessUser, mistake: () => Promise<unknown>): Promise<void> {
  const judge = await user.stage.watchServer();
  await mistake();
  await user.linger();
  await judge();
  const { remedies } = user.seen;
  await user.settle();
  // A printed rollback leads to the last good revision. That may be older than what runs, and then replaces the task.
  if (user.seen.remedies === remedies) await judge();
}

/** Lets troubles happen soon after a command has printed one of these lines, and waits for its end. */
export async function disturb(user: CarelessUser, command: Running, moments: readonly RegExp[]): Promise<void> {
  const { stage, habits } = user;
  for (let count = user.pick([1, 2]); count > 0; count--) {
    const moment = user.pick(moments);
    await stage.until(`the command to print ${moment}`, () => command.isOver || moment.test(command.text), STEP_MS);
    await stage.pass(randomInt(user.random, user.pick([STEP_MS, 1_000])));
    const trouble = randomInt(user.random, 6) === 0 ? undefined : user.pick(habits.troubles);
    await (trouble === undefined ? command.interrupt(user.pick([true, false])) : user.make(trouble));
  }
  await user.end(command);
}

/** A node that lacks the newest files of the database. */
export function otherNode(user: CarelessUser): string {
  return user.pick(user.stage.nodes.filter((node) => node !== user.home));
}

export function activateLater(user: CarelessUser, node: string): void {
  user.correctLater(`node ${node}`, () => user.succeed(`node activate ${node}`));
}

export function scaleBackLater(user: CarelessUser): void {
  user.correctLater('replicas', () => user.run(`service scale --detach ${user.service}=1`));
}
