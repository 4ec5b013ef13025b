import type { CarelessUser } from './user.js';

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
