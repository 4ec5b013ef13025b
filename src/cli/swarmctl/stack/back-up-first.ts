import { NAMESPACE_LABEL, type DeploymentOrder } from '../../../api/index.js';
import { lastSnapshotIds } from '../../../features/backups/client/last-snapshot.js';
import { backupsOfStack } from '../../../features/backups/client/stack-volumes.js';
import { backUp } from '../nouns/data-backups.js';
import type { Session } from '../session.js';

/** Backs up the stack as it runs now, for `stack deploy --backup`. */
export async function backUpFirst(session: Session, stack: string): Promise<DeploymentOrder['snapshots']> {
  const filters = { labels: { [NAMESPACE_LABEL]: stack } };
  if ((await session.control.listServices({ filters }, session.call)).services.length === 0) {
    await session.note(`note: ${stack} has no services yet, so nothing is backed up`);
    return {};
  }
  await backUp(session, [], { stack }).catch(async (error: unknown) => {
    await session.note(
      `no service was changed, because ${stack} is not backed up; to deploy anyway, leave out --backup`,
    );
    throw error;
  });
  const { covered } = await backupsOfStack(session, stack);
  return lastSnapshotIds(session, covered);
}
