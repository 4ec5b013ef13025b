import { awaitService, type FollowOptions } from '../../../features/deployments/client/follow-service.js';
import { followAsStep } from '../as-step.js';
import type { Session } from '../session.js';
import { ProgressView } from './progress-view.js';

/**
 * Shows the progress of a service until it is as declared, and fails as {@link awaitService} does. With `--verbose` it
 * shows each change and no step, so that scripts find the state in the last line.
 */
export async function followService(session: Session, serviceId: string, options: FollowOptions): Promise<void> {
  if (!session.report.isVerbose) return followAsStep(session, serviceId, options);
  const view = new ProgressView(session.terminal);
  session.report.explain({
    interruption: `stopped waiting; the swarm continues: see swarmctl service ps ${serviceId}`,
  });
  await awaitService(session, serviceId, options, (progress) => view.show(progress));
}
