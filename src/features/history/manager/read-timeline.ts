import type { ReadTimelineRequest, TimelineEntry } from '../../../api/index.js';
import { compareTexts, invalid, type Pace } from '../../../base/index.js';
import { HOUR_MS } from '../model/ranges.js';
import type { Timeline } from './timeline.js';

/** An answer stays well below the limit of a message. */
const LISTED_MAX = 2_000;

/** A command and its change may be recorded by different managers, whose clocks differ. */
const CLOCK_SLACK_MS = 2_000;

export async function readTimeline(timeline: Timeline, request: ReadTimelineRequest, pace: Pace) {
  const [sinceMs, untilMs] = [request.sinceMs, request.untilMs || Infinity];
  if (!(sinceMs <= untilMs)) throw invalid('since: must be a time before until');
  // The deployment or command that made a change may have ended before it.
  const stored = await timeline.since(sinceMs - HOUR_MS, pace);
  const entries = withoutDeployedChanges(withAuthors(stored, request.isRestricted))
    .filter((entry) => (entry.isOngoing || entry.endMs >= sinceMs) && entry.startMs <= untilMs)
    .filter((entry) => isWanted(entry, request) && !(request.isRestricted && isForAdmins(entry)))
    .sort((a, b) => a.startMs - b.startMs || compareTexts(a.id, b.id));
  const limit = Math.min(request.limit || LISTED_MAX, LISTED_MAX);
  return {
    entries: entries.slice(-limit).map((entry) => ({ ...entry, specVersions: [] })),
    hasMore: entries.length > limit,
  };
}

/** Commands belong to the audit log. Findings about no application or node name users and receivers of alerts. */
function isForAdmins({ kind, stack, service, nodeId }: TimelineEntry): boolean {
  return kind === 'command' || (kind === 'finding' && stack + service + nodeId === '');
}

function isWanted(entry: TimelineEntry, { kinds, stack, service, nodeId }: ReadTimelineRequest): boolean {
  if (kinds.length > 0 && !kinds.includes(entry.kind)) return false;
  if (entry.kind === 'outage') return true;
  if (nodeId !== '') return entry.nodeId === nodeId || entry.kind === 'deployment';
  if (stack + service === '') return true;
  if (entry.stack + entry.service === '') return entry.nodeId !== '';
  return service !== '' && entry.service !== '' ? entry.service === service : stack !== '' && entry.stack === stack;
}

/** Gives each change the author of the last command that began before it, and drops those commands. */
function withAuthors(entries: readonly TimelineEntry[], isRestricted: boolean): readonly TimelineEntry[] {
  const isSource = ({ kind, changedObject }: TimelineEntry): boolean => kind === 'command' && changedObject !== '';
  const keyAt = (object: string, atMs: number): string => `${object} ${Math.floor(atMs / CLOCK_SLACK_MS)}`;
  const commands = Map.groupBy(entries.filter(isSource), ({ changedObject, endMs }) => keyAt(changedObject, endMs));
  return entries.flatMap((entry) => {
    const { kind, author, changedObject, startMs, storeVersion } = entry;
    if (kind !== 'change' || author !== '' || isRestricted) return isSource(entry) ? [] : entry;
    const [command] = [-CLOCK_SLACK_MS, 0, CLOCK_SLACK_MS]
      .flatMap((offsetMs) => commands.get(keyAt(changedObject, startMs + offsetMs)) ?? [])
      .filter((one) => (storeVersion === 0n ? one.what.includes(' remove ') : one.storeVersion <= storeVersion))
      .sort((a, b) => Number(b.storeVersion - a.storeVersion) || b.startMs - a.startMs);
    return { ...entry, author: command?.author ?? '' };
  });
}

/** A deployment stands for its changes. That of `docker stack deploy` has its author from them. */
function withoutDeployedChanges(entries: readonly TimelineEntry[]): readonly TimelineEntry[] {
  const deployed = new Set(entries.flatMap(({ kind, specVersions }) => (kind === 'deployment' ? specVersions : [])));
  const isDeployed = ({ kind, specVersions: [key = ''] }: TimelineEntry) => kind === 'change' && deployed.has(key);
  const changes = Map.groupBy(entries.filter(isDeployed), ({ specVersions }) => specVersions[0]);
  return entries.flatMap((entry) => {
    if (entry.kind !== 'deployment' || entry.author !== '') return isDeployed(entry) ? [] : entry;
    const authors = entry.specVersions.flatMap((key) => changes.get(key) ?? []).flatMap(({ author }) => author || []);
    return { ...entry, author: [...new Set(authors)].join(', ') };
  });
}
