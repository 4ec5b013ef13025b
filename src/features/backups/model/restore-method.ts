// Chooses between the two snapshots of a database's backup: its files, and its dump.
import { createHash } from 'node:crypto';

import { containerOfSpec, RestoreMethod, type Node, type TaskSpec } from '../../../api/index.js';
import type { DatabaseServer } from './database-server.js';
import { chooseSnapshot, type ChosenSnapshot, type Snapshot, type SnapshotSelector } from './snapshots.js';

/** The variables from which the images of databases make their accounts. */
const ACCOUNT_VARIABLE = /^(POSTGRES|MYSQL|MARIADB|MONGO)\w*_(USER|PASSWORD)/;

const FINGERPRINT_DIGITS = 12;

/**
 * A hash of what must stay the same for a database to work on its earlier files: its version, processor, user,
 * directory and accounts. Empty if that cannot be told, and for Redis, whose files may be an hour behind its keys.
 */
export function fingerprintOf(server: DatabaseServer, spec: TaskSpec | undefined, node: Node | undefined): string {
  const container = containerOfSpec(spec);
  if (container === undefined || server.program === undefined || server.program.kind === 'redis') return '';
  const [name = '', digest] = container.image.split('@');
  // A tag such as `latest` or `alpine3.22` leads to another major version one day.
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
  readonly fingerprint: string;
}

/**
 * The snapshot for a restore, and what its user must know afterwards.
 * @param isNamed false for one of several volumes, which gets its last backup even if that lacks the requested method.
 */
export function chooseForRestore(
  all: readonly Snapshot[],
  selector: SnapshotSelector,
  target: RestoreTarget,
  isNamed: boolean,
): ChosenSnapshot & { readonly notes: string[] } {
  const usual = chooseSnapshot(all, { ...selector, method: undefined });
  const isForced = selector.method !== undefined && (isNamed || usual.alternative !== undefined);
  const hasId = (selector.id ?? 'latest') !== 'latest';
  const chosen = isForced || hasId ? chooseSnapshot(all, selector) : withBestMethod(usual, target);
  return { ...chosen, notes: methodWarnings(chosen, target) };
}

/**
 * Takes the files of a backup that has a dump too, if they fit the service. The user's own dump of any other program
 * may cover only a part of the volume, so it is never preferred.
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

/** Whether the files are known to work under a database with this fingerprint. */
export function fits(files: Pick<Snapshot, 'fingerprint'>, fingerprint: string): boolean {
  return fingerprint !== '' && files.fingerprint === fingerprint;
}

function methodWarnings({ snapshot, alternative }: ChosenSnapshot, target: RestoreTarget): string[] {
  if (snapshot.kind === 'custom' && !target.isDatabase) {
    return ["note: this snapshot has only what the volume's dump command has printed, and none of its other files"];
  }
  if (snapshot.kind !== 'files' || snapshot.fingerprint === '' || !target.isDatabase) return [];
  if (fits(snapshot, target.fingerprint)) return [];
  const dump = alternative === undefined ? '' : ', or restore again with --method dump';
  return [
    `warning: the service's image, user or passwords differ from those of the backup, and these files keep the earlier passwords: deploy the earlier settings${dump}`,
  ];
}

export const METHOD_NAMES = {
  [RestoreMethod.UNSPECIFIED]: undefined,
  [RestoreMethod.FILES]: 'files',
  [RestoreMethod.DUMP]: 'dump',
} as const;
