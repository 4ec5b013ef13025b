import { NAMESPACE_LABEL, type DeploymentOrder } from '../../../api/index.js';
import { Code, errorText, isSwarmError } from '../../../base/index.js';
import { lastSnapshotIds } from '../../../features/backups/client/last-snapshot.js';
import { backupsOfStack } from '../../../features/backups/client/stack-volumes.js';
import { BACKUP_LABEL } from '../../../features/backups/model/index.js';
import { backUp } from '../nouns/data-backups.js';
import { Failure } from '../render/report.js';
import type { Session } from '../session.js';

/** Backs up the stack as it runs now, for `stack deploy --backup`. */
export async function backUpFirst(session: Session, stack: string): Promise<DeploymentOrder['snapshots']> {
  const filters = { labels: { [NAMESPACE_LABEL]: stack } };
  if ((await session.control.listServices({ filters }, session.call)).services.length === 0) {
    await session.report.note(`note: ${stack} has no services yet, so nothing is backed up`);
    return {};
  }
  const standing = [`no service was changed, because ${stack} is not backed up`];
  const { covered } = await backupsOfStack(session, stack).catch((error: unknown) => {
    if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    const text = `a deployment creates the jobs, for volumes with the label ${BACKUP_LABEL}: deploy once without --backup`;
    throw new Failure(`no volume of stack ${stack} has a backup job yet`, {
      standing: ['no service was changed'],
      next: { text },
    });
  });
  await backUp(session, [], { stack }).catch((error: unknown) => {
    const parts = { standing, next: { text: 'to deploy anyway, leave out --backup' } };
    if (error instanceof Failure) throw new Failure(errorText(error), { ...error.parts, ...parts });
    session.report.explain({ ...parts, interruption: 'stopped' });
    throw error;
  });
  return lastSnapshotIds(session, covered);
}
