import { awaitService, type FollowOptions } from '../../../features/deployments/client/follow-service.js';
import type { Session } from '../session.js';
import { ProgressView } from './progress-view.js';

/** Shows the progress of a service until it is as declared, and fails as {@link awaitService} does. */
export async function followService(session: Session, serviceId: string, options: FollowOptions): Promise<void> {
  const view = new ProgressView(session.terminal);
  try {
    await awaitService(session, serviceId, options, (progress) => view.show(progress));
  } catch (error) {
    if (session.signal.aborted)
      await session.note(`swarmctl: stopped waiting; the swarm continues: see swarmctl service ps ${serviceId}`);
    throw error;
  }
}
