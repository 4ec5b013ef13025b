import { digestOfContent, isText, type Archive, type SentFile } from '../../data/model/sent-files.js';

/** What a volume remembers about a path that was sent to it. */
export interface KnownFile {
  /** The digest and mode of the version that was sent last. */
  readonly sent?: string | undefined;
  readonly mode?: number | undefined;
  /**
   * The digest of what a deployment wrote last. Any other content counts as written by a service, even if it was sent
   * later.
   */
  readonly written?: string | undefined;
  readonly isTracked?: boolean | undefined;
  /** Whether the file has ever counted as data. Tracking it with git does not change that. */
  readonly isData?: boolean | undefined;
  /** Whether the last archive lacked it. */
  readonly isUnsent?: boolean | undefined;
}

/**
 * What to do with the file in the volume. `replace` and `leave` are conflicts, in which the other version is kept too.
 */
export type MergeAction = 'none' | 'write' | 'replace' | 'leave';

/** Whether the same version was sent last time. The file in the volume then need not be read. */
export function isUnchanged(known: KnownFile, { content, mode }: SentFile): boolean {
  return known.isUnsent !== true && known.mode === mode && known.sent === digestOfContent(content);
}

/**
 * Decides a three-way merge between the version that was sent last, the one that is sent now, and the one in the
 * volume.
 * @param live the digest of the file in the volume; undefined if there is none.
 */
export function mergeFile(
  known: KnownFile,
  file: SentFile,
  live: string | undefined,
): { readonly action: MergeAction; readonly next: KnownFile } {
  const { content, mode, isTracked } = file;
  const isPlaceholder = content.length === 0 && ((isTracked ?? known.isTracked) !== true || known.isData === true);
  if (isPlaceholder && live !== undefined) return { action: 'none', next: { ...known, isTracked: false } };
  const sent = digestOfContent(content);
  const action = actionFor(known, file, sent, live);
  const written = action === 'write' || action === 'replace' ? sent : known.written;
  const isData = known.isData === true || !isText(content) || (action === 'leave' && isTracked === false);
  return { action, next: { sent, mode, written, isTracked, ...(isData && { isData }) } };
}

/**
 * A conflict arises only if both the project and a service have changed the file. The project then wins for settings,
 * and the service for data.
 */
function actionFor(known: KnownFile, file: SentFile, sent: string, live: string | undefined): MergeAction {
  if (live === undefined) return known.sent !== sent || known.isUnsent === true ? 'write' : 'none';
  if (live === known.written) return live === sent && known.mode === file.mode ? 'none' : 'write';
  if (!isConflict(known, sent, live)) return 'none';
  const isSetting = file.isTracked === true && known.isData !== true && isText(file.content);
  return file.content.length > 0 && (isSetting || file.isForced === true) ? 'replace' : 'leave';
}

/** Whether a tracked text with the digest `sent` would replace what a service has written. */
export function wouldReplace(known: KnownFile, sent: string, live: string | undefined): boolean {
  return isConflict(known, sent, live) && known.isData !== true;
}

function isConflict(known: KnownFile, sent: string, live: string | undefined): boolean {
  return live !== undefined && live !== known.written && live !== sent && known.sent !== sent;
}

/** Returns a test for a file that this archive lacks: whether the project has deleted it, or has merely not sent it. */
export function deletionsIn({ spared = [], removed = [] }: Archive): (path: string, known: KnownFile) => boolean {
  const kept = new Set(spared);
  const gone = new Set(removed);
  return (path, { isTracked }) =>
    gone.has(path) || (isTracked === true && !pathsDownTo(path).some((one) => kept.has(one)));
}

/** For `a/b`: the empty path of the root, `a` and `a/b`. */
export function pathsDownTo(path: string): readonly string[] {
  return ['', ...path.split('/').map((_, at, steps) => steps.slice(0, at + 1).join('/'))];
}
