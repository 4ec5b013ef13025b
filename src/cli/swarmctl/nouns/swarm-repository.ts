import { dirname } from 'node:path';

import { explainStockLeader } from '../../../api/index.js';
import {
  argv,
  Code,
  commandLine,
  counted,
  decodeText,
  errorText,
  isSwarmError,
  oneLine,
  refusal,
} from '../../../base/index.js';
import { hasSwarmRepository } from '../../../features/backups/client/swarm-backups.js';
import {
  onlyKeys,
  parseRecoveryFile,
  RECOVERY_FILE_BYTES_MAX,
  recoveryText,
} from '../../../features/backups/model/index.js';
import { readCluster } from '../../../features/connection.js';
import { ReportedFailure, type BackupFiles } from '../program.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { asUsage, UsageError } from '../usage-error.js';

export interface RepositoryFlags {
  readonly to?: string;
  readonly recoveryFile?: string;
  readonly schedule?: string;
  readonly image?: string;
  readonly off?: boolean;
  readonly check?: boolean;
}

const explain = explainStockLeader('back up the swarm automatically', 'name a file for the backup');

/** `swarmctl cluster backup` without a file. */
export async function useRepository(session: Session, files: BackupFiles, flags: RepositoryFlags): Promise<void> {
  const { to, recoveryFile, schedule, image, off, check } = flags;
  const isSetting = [to, recoveryFile, schedule, image].some((given) => given !== undefined);
  if ([isSetting, off, check].filter(Boolean).length > 1) {
    throw new UsageError('--check and --off: each must be used without other flags');
  }
  if (off === true) {
    await session.swarmBackups.removeRepository({}, session.stream).catch(explain);
    return session.report.note('The swarm no longer backs itself up. The repository keeps what it has.');
  }
  if (check === true) return checkAll(session);
  if (isSetting) await setRepository(session, files, flags);
  else if (!(await hasSwarmRepository(session))) {
    throw new UsageError('name a file for the backup, or give the swarm a repository with --to and --recovery-file');
  }
  const { images, missingImages } = await session.swarmBackups.backUpSwarm({}, session.stream);
  for (const name of missingImages) session.report.warn(`no manager has the image ${name}: deploy its project again`);
  await session.print(
    session.flags.json
      ? renderJson({ images, missingImages })
      : `The swarm is backed up, with ${counted(images.length, 'built image')}.`,
  );
}

async function setRepository(session: Session, files: BackupFiles, flags: RepositoryFlags): Promise<void> {
  const { to, recoveryFile, schedule = '', image = '' } = flags;
  if (to === undefined && (recoveryFile ?? flags.image) !== undefined) {
    throw new UsageError('--recovery-file and --image: need --to, with the file that names the repository');
  }
  if (to !== undefined && recoveryFile === undefined) {
    throw new UsageError('--to: needs --recovery-file FILE, for the file that you keep to restore the swarm');
  }
  const keys = to === undefined ? '' : await readKeys(session, to);
  if (recoveryFile !== undefined) await checkWritable(session, files, recoveryFile);
  const set = await session.swarmBackups.setRepository({ keys, schedule, image }, session.stream).catch(explain);
  await session.report.note(`The swarm backs itself up after each change, and at "${set.schedule}" (UTC).`);
  if (recoveryFile === undefined) return;
  const text = new TextEncoder().encode(recoveryText(keys, set));
  await files.disk.writeFileAtomic(files.absolute(recoveryFile), text, 0o600).catch((error: unknown) => {
    throw refusal(
      `cannot write ${recoveryFile} (${errorText(error)}): repeat the command with another --recovery-file`,
    );
  });
  await session.report.note(
    `Volumes with a backup label use this repository too, unless their project has a restic.env.\n` +
      `Keep ${recoveryFile} in a safe place outside the swarm and outside your projects. Anyone who has it can read all secrets and data.\n` +
      `Without it, nothing can be restored. After the loss of all servers, run:\n` +
      `  ${commandLine(argv`swarmctl --context NEW node add HOST --restore ${recoveryFile}`)}`,
  );
}

async function readKeys({ terminal }: Session, path: string): Promise<string> {
  const bytes = await terminal.readFile(path, RECOVERY_FILE_BYTES_MAX);
  const keys = onlyKeys(asUsage(() => decodeText(bytes, `--to ${path}`)));
  if (keys.includes('RESTIC_REPOSITORY')) return keys;
  throw new UsageError(`--to ${path}: write RESTIC_REPOSITORY, RESTIC_PASSWORD and the storage's keys into that file`);
}

/** Only this swarm's own recovery file is replaced: any other may be the only copy of some keys. */
async function checkWritable(session: Session, files: BackupFiles, name: string): Promise<void> {
  const { disk } = files;
  const path = files.absolute(name);
  if (!(await disk.exists(dirname(path)))) throw new UsageError(`--recovery-file: there is no folder ${dirname(name)}`);
  if (!(await disk.exists(path))) return;
  const { id } = await readCluster(session);
  try {
    if (parseRecoveryFile(await disk.readFile(path), name).clusterId === id) return;
  } catch (error) {
    if (!isSwarmError(error, Code.INVALID_ARGUMENT)) throw error;
  }
  throw new UsageError(`--recovery-file: ${name} exists, and does not belong to this swarm: choose another name`);
}

async function checkAll(session: Session): Promise<void> {
  const { checks } = await session.swarmBackups.checkRepositories({}, session.stream).catch(explain);
  if (checks.length === 0) throw new UsageError('--check: name a backup file; no repository has a backup yet');
  const rows = checks.map(({ repository, share, error }) => ({ repository, share, error }));
  const lines = rows.map(({ repository, share, error }) =>
    oneLine(
      `${repository}: ${error === '' ? `its structure and part ${share} of its data are intact` : `FAILED: ${error}`}`,
    ),
  );
  await session.print(session.flags.json ? renderJson(rows) : lines.join('\n'));
  if (rows.some(({ error }) => error !== '')) throw new ReportedFailure();
}
