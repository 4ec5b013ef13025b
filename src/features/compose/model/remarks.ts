import type { DataLoss, DataLoss_Kind } from '../../../api/index.js';
import { listOf, oneLine } from '../../../base/index.js';
import { lossOfKind } from '../../../specs/losses.js';

/** The subject of a note. Notes of one kind are printed in one line. The list is in alphabetical order. */
export type NoteKind =
  | 'adopted-variables'
  | 'architecture'
  | 'backup-label'
  | 'changed-file'
  | 'client-ip'
  | 'compose-file'
  | 'compose-project'
  | 'compose-warning'
  | 'dependency-restart'
  | 'empty-volume'
  | 'engine-socket'
  | 'health-check'
  | 'held-port'
  | 'hidden-variable'
  | 'home'
  | 'host-dependency'
  | 'host-port'
  | 'ipv6-port'
  | 'kept-difference'
  | 'kept-files'
  | 'late-name'
  | 'loose-volume'
  | 'lost-by-docker'
  | 'lost-home'
  | 'memory-reservation'
  | 'misread-file'
  | 'network-setting'
  | 'node-files'
  | 'one-address'
  | 'optional-dependency'
  | 'other-directory'
  | 'outer-folder'
  | 'overriding-variable'
  | 'present-volume'
  | 'preview'
  | 'preview-host'
  | 'project-files'
  | 'restarted-seed'
  | 'running-image'
  | 'server-copy'
  | 'stored-variable'
  | 'template'
  | 'unpushed-image'
  | 'unsent-files'
  | 'unset-variable'
  | 'unused-setting';

/** A difference from `docker compose up` on which the user must act, or that would otherwise mislead. */
export interface Note {
  readonly kind: NoteKind;
  /** The key of the Compose file that the note is about, such as `services.db.healthcheck`. */
  readonly key: string;
  /**
   * The message. Notes with the same text are merged into one sentence for all their keys, so it should name no
   * service.
   */
  readonly text: string;
  /** A path or variable that is printed after the text. If notes are merged, their values of `about` form one list. */
  readonly about?: string;
  readonly remedy?: string;
}

export type NodePath = Readonly<Record<'nodeId' | 'directory', string>>;

/** A volume on a node that may have files which the deployed services will not get. */
export interface LeftVolume {
  readonly volume: string;
  readonly nodeId: string;
  /** What happens instead, such as "shop starts without it". */
  readonly outcome: string;
  readonly remedy: string;
  /** Whether the copies on other nodes are left too, as those of a spread service's replicas. */
  readonly isLeftEverywhere?: boolean;
  /** The directory that the services get instead. Nothing is left if the volume has its files there. */
  readonly successor?: NodePath | undefined;
}

/** A loss that only the client can see, because it needs the project's files. */
export interface ProjectLoss {
  readonly loss: DataLoss;
  /** Set if only the services that mount this path of the checkout are affected. */
  readonly source: string | undefined;
  /** The manager's volume whose files are lost. The deployment claims it as it is, or no task would start on it. */
  readonly emptiedVolume: string | undefined;
}

interface LossDescription
  extends Pick<DataLoss, 'name' | 'text' | 'remedy'>,
    Partial<Pick<DataLoss, 'fate' | 'hostname' | 'paths'>> {
  readonly source?: string;
  readonly emptiedVolume?: string;
}

/** The kinds of notes that only describe how the swarm runs the project, and so are the same in every deployment. */
const LASTING_KINDS: readonly NoteKind[] = [
  'architecture',
  'client-ip',
  'dependency-restart',
  'engine-socket',
  'health-check',
  'home',
  'host-dependency',
  'host-port',
  'late-name',
  'memory-reservation',
  'network-setting',
  'node-files',
  'one-address',
  'optional-dependency',
  'preview',
  'preview-host',
  'project-files',
  'restarted-seed',
  'running-image',
  'template',
];

/** Whether the note comes up again in every deployment of the same project, so that the caller need not repeat it. */
export function isLasting({ kind }: Note): boolean {
  return LASTING_KINDS.includes(kind);
}

/** Collects the obstacles and notes about a project's keys, so that the user gets all of them at once. */
export class Remarks {
  /** The reasons that prevent the deployment, each as `key: reason: remedy`. */
  readonly obstacles: string[] = [];
  readonly noted: Note[] = [];
  readonly left: LeftVolume[] = [];
  /** They refuse the deployment until the user names them. */
  readonly losses: ProjectLoss[] = [];

  /** @param commands are printed below the text, each in a line of its own. */
  refuse(key: string, text: string, commands: readonly string[] = []): void {
    this.obstacles.push([`${key}: ${text}`, ...commands].map(oneLine).join('\n    '));
  }

  note(kind: NoteKind, key: string, text: string, more: Pick<Note, 'about' | 'remedy'> = {}): void {
    this.noted.push({ kind, key, text, ...more });
  }

  lose(kind: DataLoss_Kind, { name, text, remedy, source, emptiedVolume, ...place }: LossDescription): void {
    if (this.losses.some(({ loss }) => loss.name === name)) return;
    this.losses.push({
      loss: { ...lossOfKind(kind, name, oneLine(text), oneLine(remedy)), ...place },
      source,
      emptiedVolume,
    });
  }

  leave(volume: LeftVolume): void {
    this.left.push(volume);
  }

  add({ obstacles, noted, left, losses }: Remarks): void {
    this.losses.push(...losses);
    this.left.push(...left);
    this.obstacles.push(...obstacles);
    this.noted.push(...noted);
  }

  get notes(): readonly string[] {
    return noteLines(this.noted);
  }
}

/** Formats the notes, with one line for each kind: `KEY, KEY: text about, about: remedy`. */
export function noteLines(notes: readonly Note[]): readonly string[] {
  return [...Map.groupBy(notes, ({ kind }) => kind).values()].map((ofKind) => {
    const sentences = [...Map.groupBy(ofKind, ({ text }) => text)].map(([text, alike]) =>
      [`${listOf(distinct(alike, 'key'))}:`, text, listOf(distinct(alike, 'about'))].join(' ').trimEnd(),
    );
    return oneLine([sentences.join('; '), distinct(ofKind, 'remedy').join('; ')].filter(Boolean).join(': '));
  });
}

function distinct(notes: readonly Note[], field: 'key' | 'about' | 'remedy'): readonly string[] {
  return [...new Set(notes.flatMap((note) => note[field] ?? []))];
}
