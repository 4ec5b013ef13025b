import type { SentFolder } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';

/** The most paths that are listed for each action. The rest are only counted. */
const NAMED_MAX = 5;

/** What a deployment or rollback does to a file, unless a service has changed it. */
export interface FileChange {
  /** As a Compose file writes it, such as `./conf/app.ini`. */
  readonly path: string;
  /** `fill`: it is data, and is sent once into a new volume. */
  readonly action: 'add' | 'change' | 'remove' | 'fill';
}

/** The tracked settings of a volume that are about to get these digests. */
export type PlannedSettings = Pick<SentFolder, 'volume' | 'settings'>;

const ACTIONS = [
  { action: 'add', sign: '+', remark: '' },
  { action: 'fill', sign: '+', remark: ' (data, sent only once)' },
  { action: 'change', sign: '~', remark: '' },
  { action: 'remove', sign: '-', remark: '' },
] as const;

/** A listing has several messages for each volume. This makes one of them. */
export function joinedListing(messages: readonly SentFolder[]): readonly SentFolder[] {
  return [...Map.groupBy(messages, ({ volume }) => volume).values()].map((parts) => ({
    ...(parts[0] as SentFolder),
    settings: parts.flatMap(({ settings }) => settings),
    data: parts.flatMap(({ data }) => data),
    spared: parts.flatMap(({ spared }) => spared),
    removed: parts.flatMap(({ removed }) => removed),
  }));
}

/** The lines with which a plan shows the changes. */
export function fileChangeLines(changes: readonly FileChange[]): readonly string[] {
  const lines = ACTIONS.flatMap(({ action, sign, remark }) => {
    const paths = changes.flatMap((change) => (change.action === action ? change.path : [])).sort(compareTexts);
    const more = paths.length > NAMED_MAX ? [`and ${paths.length - NAMED_MAX} more`] : [];
    return [...paths.slice(0, NAMED_MAX), ...more].map((text) => `  ${sign} ${text}${remark}`);
  });
  return lines.length === 0 ? [] : ['files:', ...lines];
}
