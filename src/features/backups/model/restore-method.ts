// Chooses between the two snapshots of a database's backup: its files, and its dump.
import { createHash } from 'node:crypto';

import {
  containerOfSpec,
  noteNotice,
  RestoreMethod,
  warningNotice,
  type Node,
  type Notice,
  type TaskSpec,
} from '../../../api/index.js';
import type { DatabaseServer } from './database-server.js';
import { chooseSnapshot, type ChosenSnapshot, type Snapshot, type SnapshotSelector } from './snapshots.js';

/** The variables from which the images of databases make their accounts. */
const ACCOUNT_VARIABLE = /^(POSTGRES|MYSQL|MARIADB|MONGO)\w*_(USER|PASSWORD)/;

const FINGERPRINT_DIGITS = 12;

/**
 * A hash of what must stay the same for a database to work on its earlier files: its version, CPU architecture, user,
 * directory and accounts. With an empty result, a restore prefers the dump. The result is empty if the version is
 * unknown, and for Redis, whose files may be an hour older than the data in its memory.
 */
export function fingerprintOf(server: DatabaseServer, spec: TaskSpec | undefined, node: Node | undefined): string {
  const container = containerOfSpec(spec);
  if (container === undefined || server.program === undefined || server.program.kind === 'redis') return '';
  const [name = '', digest] = container.image.split('@');
  // A tag such as `latest` or `alpine3.22` may point to another major version one day, so the digest counts then.
  const hasVersionTag = /:(v|pg)?\d[^/]*$|:[\da-f]{12,}$/.test(name);
  const version = hasVersionTag ? name : digest;
  if (version === undefined) return '';
  const accounts = container.env.filter((entry) => ACCOUNT_VARIABLE.test(entry)).sort();
  const secretIds = container.secrets
    .filter(({ target }) => target.case === 'file' && accounts.some((entry) => entry.endsWith(target.value.name)))
    .map(({ secretId }) => secretId);
  const targets = container.mounts.filter(({ source }) => source === server.volume).map(({ target }) => target);
  const place = [node?.description?.platform?.architecture, container.user, server.directory, targets];
  const text = JSON.stringify([version, place, accounts, secretIds.sort()]);
  return createHash('sha256').update(text).digest('hex').slice(0, FINGERPRINT_DIGITS);
}

/** What is known about the service that would get the restored volume. */
export interface RestoreTarget {
  /** Whether the volume's service is a database that has a built-in dump. */
  readonly isDatabase: boolean;
  /** Whether any service could load a dump. */
  readonly hasServer: boolean;
  /**
   * The fingerprint of the database as it would run now: a hash of its version, user, directory and accounts. Empty if
   * it has none.
   */
  readonly fingerprint: string;
}

/**
 * Chooses the snapshot for a restore, with the notes that the user must see afterwards.
 * @param isNamed whether the user has named the volume. A volume that is only included, as by `--stack`, gets its last
 * backup even if that backup lacks the requested method.
 */
export function chooseForRestore(
  all: readonly Snapshot[],
  selector: SnapshotSelector,
  target: RestoreTarget,
  isNamed: boolean,
): ChosenSnapshot & { readonly notices: Notice[] } {
  const usual = chooseSnapshot(all, { ...selector, method: undefined });
  const isForced = selector.method !== undefined && (isNamed || usual.alternative !== undefined);
  const hasId = (selector.id ?? 'latest') !== 'latest';
  const chosen = isForced || hasId ? chooseSnapshot(all, selector) : withBestMethod(usual, target);
  return { ...chosen, notices: methodWarnings(chosen, target) };
}

/**
 * Chooses between the files and the dump of a backup that has both. The files win if they fit the service, or if no
 * service could load the dump. They also win over the user's own dump of a program that is no known database, because
 * such a dump may cover only a part of the volume.
 */
function withBestMethod(chosen: ChosenSnapshot, target: RestoreTarget): ChosenSnapshot {
  const { snapshot, alternative, isForeign } = chosen;
  if (alternative === undefined) return chosen;
  const files = snapshot.kind === 'files' ? snapshot : alternative;
  const dump = snapshot.kind === 'files' ? alternative : snapshot;
  const alwaysTakesFiles = !target.hasServer || (dump.kind === 'custom' && !target.isDatabase);
  const takesFiles = alwaysTakesFiles || (!isForeign && fits(files, target.fingerprint));
  return { ...chosen, snapshot: takesFiles ? files : dump, alternative: takesFiles ? dump : files };
}

/** Whether a snapshot's files are known to work with a database that has this fingerprint. */
export function fits(files: Pick<Snapshot, 'fingerprint'>, fingerprint: string): boolean {
  return fingerprint !== '' && files.fingerprint === fingerprint;
}

function methodWarnings({ snapshot, alternative }: ChosenSnapshot, target: RestoreTarget): Notice[] {
  if (snapshot.kind === 'custom' && !target.isDatabase) {
    return [
      noteNotice("this snapshot has only what the volume's dump command has printed, and none of its other files"),
    ];
  }
  if (snapshot.kind !== 'files' || snapshot.fingerprint === '' || !target.isDatabase) return [];
  if (fits(snapshot, target.fingerprint)) return [];
  const dump = alternative === undefined ? '' : ', or restore again with --method dump';
  return [
    warningNotice(
      `the service's image, user or passwords differ from those of the backup, and these files keep the earlier passwords: deploy the earlier settings${dump}`,
    ),
  ];
}

/** The name of each restore method, as `--method` and `SnapshotSelector` write it. */
export const METHOD_NAMES = {
  [RestoreMethod.UNSPECIFIED]: undefined,
  [RestoreMethod.FILES]: 'files',
  [RestoreMethod.DUMP]: 'dump',
} as const;
