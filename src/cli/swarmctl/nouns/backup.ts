import { Option } from 'commander';

import { BackupBasis } from '../../../api/index.js';
import { humanSize } from '../../../base/index.js';
import {
  BACKUP_KEY_FILE_BYTES_MAX,
  backupSecret,
  generateBackupKey,
  openingSecrets,
  readBackup,
  writeBackup,
  type ReadBackup,
} from '../../../features/operator/manager/index.js';
import { SNAPSHOT_LISTS, TABLE_NAMES } from '../../../store/index.js';
import type { BackupFiles, Noun } from '../program.js';
import { ago } from '../render/human.js';
import { renderJson, timestampText } from '../render/json.js';
import { entry, renderPage, section, type PageLine } from '../render/page.js';
import type { Session } from '../session.js';
import { asUsage, UsageError } from '../usage-error.js';
import { useRepository, type RepositoryFlags } from './swarm-repository.js';

interface BackupFlags extends RepositoryFlags {
  readonly keyFile?: string;
  readonly passphrase?: boolean;
}

/** The secret that encrypts a backup. `generated` is the text of a new key that the user must see once. */
interface Secret {
  readonly bytes: Uint8Array;
  readonly generated: string | undefined;
}

const BASIS_TEXTS: Readonly<Record<BackupBasis, string>> = {
  [BackupBasis.UNSPECIFIED]: 'not known',
  [BackupBasis.LEADER]: 'complete: everything acknowledged before it began',
  [BackupBasis.CAUGHT_UP]: 'complete: everything acknowledged before it began (from a follower)',
  [BackupBasis.UNCONFIRMED]: 'state of a follower that could not ask the leader: the newest changes may be missing',
  [BackupBasis.NO_LEADER]: 'state of one manager, no leader: changes that had not reached it are missing',
};

export function addBackup(noun: Noun, files: BackupFiles): void {
  noun.command<BackupFlags>(
    {
      usage: 'backup [file]',
      synopsis: '[options] <file>\n       swarmctl cluster backup [options]',
      description:
        'Back up the running cluster to its repository, or to an encrypted file; restore with node add --restore',
      options: [
        new Option(
          '--to <file>',
          'from now on, back up with restic; this env file has RESTIC_REPOSITORY, RESTIC_PASSWORD and the keys of the storage',
        ),
        new Option('--recovery-file <file>', 'with --to: write the file that you keep to restore the swarm'),
        new Option('--schedule <cron>', 'when to back up, besides after each change (default: hourly)'),
        new Option('--image <image>', 'with --to: another image with restic and BusyBox'),
        new Option('--off', 'stop the backups to the repository'),
        new Option('--key-file <file>', 'encrypt with the key in this file'),
        new Option(
          '--passphrase',
          'encrypt with a passphrase: prompted for on a terminal, otherwise read from standard input',
        ),
        new Option('--check', 'verify the file instead, and show its contents; without a file, check all repositories'),
      ],
    },
    async (session, [given], flags) => {
      const { keyFile, passphrase, to, recoveryFile, schedule, image, off } = flags;
      if (given === undefined) {
        if ((keyFile ?? passphrase) !== undefined) throw new UsageError('--key-file and --passphrase: need a file');
        return useRepository(session, files, flags);
      }
      if ((to ?? recoveryFile ?? schedule ?? image ?? off) !== undefined) {
        throw new UsageError(`${given}: name either a file for one backup, or the repository with --to`);
      }
      if (flags.keyFile !== undefined && flags.passphrase === true) {
        throw new UsageError('--key-file and --passphrase: cannot be used together');
      }
      const path = files.absolute(given);
      if (flags.check === true) await check(session, path, files, flags);
      else await save(session, path, files, flags);
    },
  );
}

async function save(session: Session, path: string, files: BackupFiles, flags: BackupFlags): Promise<void> {
  const secret = await newSecret(session, files, flags);
  const { cost } = files;
  const options = { secret: secret.bytes, ...(cost === undefined ? {} : { cost }) };
  const written = await writeBackup(path, session.operator.backup({}, session.stream), options, files, session.signal);
  await show(session, path, written, secret.generated);
  const { basis } = written.header;
  if (basis === BackupBasis.UNCONFIRMED || basis === BackupBasis.NO_LEADER) {
    await session.report.note(`note: ${BASIS_TEXTS[basis]} (index ${written.header.index}).`);
  }
  if (secret.generated === undefined || session.flags.json) return;
  await session.print(
    `\nKeep this key separate from the file. It is shown only now, and without it the backup cannot be opened:\n\n    ${secret.generated}`,
  );
}

async function check(session: Session, path: string, files: BackupFiles, flags: BackupFlags): Promise<void> {
  const secret = await knownSecret(session, flags, openingSecrets);
  await show(session, path, await readBackup(path, secret, files, session.signal), undefined);
}

async function newSecret(session: Session, files: BackupFiles, flags: BackupFlags): Promise<Secret> {
  if (flags.keyFile !== undefined || (flags.passphrase === true && !session.terminal.isInputTyped)) {
    return { bytes: await knownSecret(session, flags, backupSecret), generated: undefined };
  }
  if (flags.passphrase !== true) {
    const generated = generateBackupKey(files.random);
    return { bytes: backupSecret(generated, 'key'), generated };
  }
  const first = await session.terminal.readHidden('Passphrase: ', session.signal);
  const bytes = asUsage(() => backupSecret(first, 'passphrase'));
  const second = await session.terminal.readHidden('Repeat the passphrase: ', session.signal);
  if (first !== second) throw new UsageError('passphrase: the two entries do not match');
  return { bytes, generated: undefined };
}

/** Reads the secret from the key file, the terminal or standard input. @param read parses the text. */
async function knownSecret<T>(
  { terminal, signal }: Session,
  { keyFile }: BackupFlags,
  read: (given: string | Uint8Array, where: string) => T,
): Promise<T> {
  if (keyFile !== undefined) {
    const bytes = await terminal.readFile(keyFile, BACKUP_KEY_FILE_BYTES_MAX);
    return asUsage(() => read(bytes, `--key-file ${keyFile}`));
  }
  if (terminal.isInputTyped) {
    const typed = await terminal.readHidden('Key or passphrase: ', signal);
    return asUsage(() => read(typed, 'key or passphrase'));
  }
  const piped = await terminal.readInput(BACKUP_KEY_FILE_BYTES_MAX);
  return asUsage(() => read(piped, 'key or passphrase (on standard input, or --key-file FILE)'));
}

async function show(session: Session, path: string, backup: ReadBackup, key: string | undefined): Promise<void> {
  const { header, store, fileBytes, membership } = backup;
  const counts = TABLE_NAMES.map((table) => [SNAPSHOT_LISTS[table], store[SNAPSHOT_LISTS[table]].length] as const);
  if (session.flags.json) {
    await session.print(
      renderJson({
        file: path,
        bytes: fileBytes,
        cluster: header.clusterId,
        rootCa: header.rootCaDigest,
        index: header.index.toString(),
        basis: BackupBasis[header.basis],
        created: header.created === undefined ? '' : timestampText(header.created),
        node: header.nodeId,
        version: header.version,
        managers: membership.members.map(({ addr }) => addr),
        objects: Object.fromEntries(counts),
        ...(key === undefined ? {} : { key }),
      }),
    );
    return;
  }
  const created =
    header.created === undefined
      ? ''
      : `${timestampText(header.created)} (${ago(header.created, session.clock.nowMs())})`;
  const lines: readonly PageLine[] = [
    ...entry(0, 'File', path),
    ...entry(0, 'Size', humanSize(BigInt(fileBytes))),
    ...entry(0, 'Checked', 'every byte read back and verified'),
    ...entry(0, 'Cluster', header.clusterId),
    ...entry(0, 'Root CA', header.rootCaDigest),
    ...entry(0, 'Created', created),
    ...entry(0, 'Index', header.index),
    ...entry(0, 'State', BASIS_TEXTS[header.basis] ?? ''),
    ...entry(0, 'Made by', [header.nodeId, header.version].filter((text) => text !== '').join(', version ')),
    ...entry(0, 'Managers', membership.members.map(({ addr }) => addr).join(', ')),
    ...section(
      0,
      'Objects',
      counts.flatMap(([list, count]) => (count === 0 ? [] : entry(1, list, count))),
    ),
  ];
  await session.print(renderPage(lines));
}
