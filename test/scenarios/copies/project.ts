import { DATA_PATH, IMAGE } from '../careless/project.js';
import { PROJECT, type ComposeFile } from '../takeovers/project.js';
import { isGroup, type Shape } from './shapes.js';

export const MEMBERS = ['r1', 'r2', 'r3'] as const;

/** Where the application has its data. */
export const TARGET = '/data';

export const FOLDER = 'uploads';

const BACKUP_LABELS = { 'com.swarmkit.backup': '@yearly', 'com.swarmkit.backup.test': 'off' };

/** What the user changes in the Compose file. */
export interface Edits {
  readonly replicas: number;
  /** Whether the volumes have `name:`, as the guide to renaming a stack says. */
  readonly hasNames?: boolean;
  /** The keys of the folder under `x-swarmkit-folders`. */
  readonly folder?: Readonly<Record<string, string>>;
}

export function servicesOf(shape: Shape): readonly string[] {
  return isGroup(shape) ? MEMBERS : ['app'];
}

/** The numbers of replicas between which the user scales a service. */
export function replicaCounts(shape: Shape): readonly number[] {
  // A database has one server.
  if (isGroup(shape) || shape.kind === 'own files') return [0, 1];
  return shape.kind === 'slots' ? [1, 2, 3] : [0, 1, 1, 1, 2, 2, 2];
}

/** Whether the file can ask for backups. Otherwise the user creates the job by hand. */
export function takesBackupLabel({ kind }: Shape): boolean {
  return kind !== 'spread' && kind !== 'image volume';
}

/** The file that the user deploys. */
export function stackFile(shape: Shape, { replicas, hasNames = false, folder }: Edits): ComposeFile {
  const labels = shape.hasBackups && takesBackupLabel(shape) ? { labels: BACKUP_LABELS } : {};
  const volume = (key: string) => ({ ...labels, ...(hasNames && { name: `${PROJECT}_${key}` }) });
  const app = { image: 'app:1', restart: 'always', deploy: { replicas } };
  const volumes = [{ type: 'volume' as const, source: 'data', target: TARGET }];
  switch (shape.kind) {
    case 'fixed name':
      return { services: { app: { ...app, volumes } }, volumes: { data: volume('data') } };
    case 'own files':
      return {
        services: { app: { ...app, image: IMAGE, volumes: [{ type: 'volume', source: 'data', target: DATA_PATH }] } },
        volumes: { data: volume('data') },
      };
    case 'slots':
      return {
        services: { app: { ...app, volumes } },
        volumes: { data: { ...labels, name: `${PROJECT}_data-{{.Task.Slot}}` } },
      };
    case 'spread':
      return {
        services: { app: { ...app, volumes, deploy: { replicas, placement: { max_replicas_per_node: 1 } } } },
        volumes: { data: volume('data') },
      };
    case 'folder':
      return {
        services: { app: { ...app, volumes: [{ type: 'bind', source: `./${FOLDER}`, target: TARGET }] } },
        volumes: {},
        'x-swarmkit-folders': { [`./${FOLDER}`]: { ...labels, ...folder } },
      };
    case 'image volume':
      return { services: { app }, volumes: {} };
    case 'fixed primary':
    case 'elected primary':
      return {
        services: Object.fromEntries(MEMBERS.map((name) => [name, member(shape, name, replicas)])),
        volumes: Object.fromEntries(MEMBERS.map((name) => [name, volume(name)])),
      };
  }
}

/** What Compose makes of that file. It has no slots, and gives an image's `VOLUME` an anonymous volume. */
export function composeView(shape: Shape, edits: Edits): ComposeFile {
  const file = stackFile(shape, { ...edits, replicas: 1 });
  if (shape.kind !== 'slots' && shape.kind !== 'image volume') return file;
  const volumes = shape.kind === 'slots' ? [] : [{ type: 'volume' as const, target: TARGET }];
  return { services: { app: { image: 'app:1', restart: 'always', volumes } }, volumes: {} };
}

/** The user scales only the first member in the file. */
function member({ kind }: Shape, name: string, replicas: number): ComposeFile['services'][string] {
  return {
    image: kind === 'elected primary' ? 'patroni:1' : 'store:1',
    restart: 'always',
    healthcheck: { test: ['CMD', 'true'] },
    volumes: [{ type: 'volume', source: name, target: TARGET }],
    deploy: { replicas: name === MEMBERS[0] ? replicas : 1, labels: { 'com.swarmkit.member-of': 'group' } },
  };
}
