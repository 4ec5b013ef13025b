// A repository does not take a new password from restic.env, and the swarm may have the last copy of the old one.
import { DataLoss_Kind, nameOf, type DataLoss, type Secret, type Service } from '../../../../api/index.js';
import { shellEnvLines } from '../../../../base/index.js';
import { lossOfKind, withLossId } from '../../../../specs/losses.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { backupsBy, ownKeysId } from '../../../backups/model/index.js';
import { textIn } from '../../../data/model/accounts.js';
import { problemWith, writtenServices, type Change, type Problem } from './change.js';

/** Finds a backup job that would get another password for the same repository. A project's jobs share their secret. */
export function changedRepositoryPasswords(change: Change): readonly Problem[] {
  const { tx } = change;
  const keysOf = (job: Service) => tx.get('secret', ownKeysId(job.spec) ?? '')?.spec?.data;
  const job = writtenServices(change).find(
    ({ old, next }) => old !== undefined && changesPassword(keysOf(old), keysOf(next)) && isWorking(tx, old),
  );
  return job === undefined ? [] : [problemWith(job.name, passwordLoss(job.next))];
}

/** The same for new data of a secret, which the swarm passes on to its jobs. */
export function lossesOfRepositorySecret(tx: ReadTransaction, old: Secret, data: Uint8Array): readonly DataLoss[] {
  if (!changesPassword(old.spec?.data, data)) return [];
  const jobs = tx.find('service', by.referencedSecret(old.id));
  const job = jobs.find((one) => ownKeysId(one.spec) === old.id && isWorking(tx, one));
  return job === undefined ? [] : [withLossId(passwordLoss(job), old.id)];
}

/** If a job has never succeeded, or fails now, a new password is a correction. */
function isWorking(tx: ReadTransaction, job: Service): boolean {
  const { succeeded, failed } = backupsBy(tx, job);
  return succeeded !== undefined && failed === undefined;
}

function changesPassword(before: Uint8Array | undefined, after: Uint8Array | undefined): boolean {
  const valueIn = (data: Uint8Array | undefined, variable: string) =>
    shellEnvLines(textIn(data)).findLast(({ name }) => name === variable)?.value;
  const isSame = (variable: string): boolean => valueIn(before, variable) === valueIn(after, variable);
  return isSame('RESTIC_REPOSITORY') && !isSame('RESTIC_PASSWORD');
}

function passwordLoss(job: Service): DataLoss {
  const text = `${nameOf(job)} would get another RESTIC_PASSWORD, but its backups open only with the present one`;
  const remedy = 'keep the old value, or first give the repository the new one with restic key add';
  return lossOfKind(DataLoss_Kind.BACKUP, 'RESTIC_PASSWORD', text, remedy);
}
