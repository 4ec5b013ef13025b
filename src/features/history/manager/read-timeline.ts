import type { ReadTimelineRequest, TimelineEntry } from '../../../api/index.js';
import { compareTexts, HOUR_MS, invalid, LONG_STEP, MINUTE_MS, type Pace } from '../../../base/index.js';
import { REMOVALS, SERVICE_REMOVAL } from './command-events.js';
import { STACK_REMOVAL } from './store-events.js';
import type { Timeline } from './timeline.js';

/** The number of entries in one answer. So many stay well below the size limit of a message. */
const LISTED_MAX = 2_000;

/** How far the times of a command and its change may differ. Different managers may have recorded them. */
const CLOCK_SLACK_MS = 2_000;

/** The removal of a stack stands for the removals of its services in this time before it. */
const STACK_REMOVAL_MS = MINUTE_MS;

/**
 * The newest entries that the request asks for, in the order of their starts. A month may have 50,000, so each loop over
 * them yields to the event loop.
 */
export async function readTimeline(timeline: Pick<Timeline, 'since'>, request: ReadTimelineRequest, pace: Pace) {
  const { sinceMs, isRestricted } = request;
  const untilMs = request.untilMs || Infinity;
  if (!(sinceMs <= untilMs)) throw invalid('since: must be a time before until');
  // The deployment or command that made a change may have ended before it.
  const stored = await timeline.since(sinceMs - HOUR_MS, pace);
  const related = await RelatedEntries.of(stored, pace);
  const limit = Math.min(request.limit || LISTED_MAX, LISTED_MAX);

  let listed: TimelineEntry[] = [];
  let count = 0;
  for (const entry of stored) {
    if (pace.isDue()) await pace.rest();
    const isInPeriod = (entry.isOngoing || entry.endMs >= sinceMs) && entry.startMs <= untilMs;
    const isAllowed = !isRestricted || !isForAdmins(entry);
    if (!isInPeriod || !isAllowed || !isWanted(entry, request) || related.isPartOfAnother(entry)) continue;
    count++;
    listed.push(entry);
    // One sort of all entries would block for too long.
    if (listed.length >= 2 * limit) listed = newest(listed, limit);
  }

  const entries: TimelineEntry[] = [];
  for (const entry of newest(listed, limit)) {
    const author = entry.author || (isRestricted ? '' : related.authorOf(entry));
    entries.push({ ...entry, author, specVersions: [] });
    if (pace.isDue(LONG_STEP)) await pace.rest();
  }
  return { entries, hasMore: count > limit };
}

function newest(entries: TimelineEntry[], limit: number): TimelineEntry[] {
  return entries.sort((a, b) => a.startMs - b.startMs || compareTexts(a.id, b.id)).slice(-limit);
}

/** Only admins see commands, as in the audit log, and findings about the swarm itself, which name users and webhooks. */
function isForAdmins(entry: TimelineEntry): boolean {
  const isAboutSwarm = !isAboutApplication(entry) && entry.nodeId === '';
  return entry.kind === 'command' || (entry.kind === 'finding' && isAboutSwarm);
}

function isAboutApplication({ stack, service }: { readonly stack: string; readonly service: string }): boolean {
  return stack !== '' || service !== '';
}

/** Whoever asks about one subject also gets what may be the cause of its problems: outages, nodes or deployments. */
function isWanted(entry: TimelineEntry, request: ReadTimelineRequest): boolean {
  const { kinds, stack, service, nodeId } = request;
  if (kinds.length > 0 && !kinds.includes(entry.kind)) return false;
  if (entry.kind === 'outage') return true;
  if (nodeId !== '') return entry.nodeId === nodeId || entry.kind === 'deployment';
  if (!isAboutApplication(request)) return true;
  if (!isAboutApplication(entry)) return entry.nodeId !== '';
  if (service !== '' && entry.service !== '') return entry.service === service;
  return stack !== '' && entry.stack === stack;
}

/** Joins changes with their commands and deployments, which may have been recorded by other managers, or later. */
class RelatedEntries {
  /** The commands that changed a service or node, by {@link commandKey}. */
  readonly #commands = new Map<string, TimelineEntry[]>();
  /** The changes of services, by the version of the spec that each belongs to. */
  readonly #changes = new Map<string, TimelineEntry[]>();
  /** The versions of specs that deployments have written. */
  readonly #deployedVersions = new Set<string>();
  /** By stack. */
  readonly #stackRemovals = new Map<string, TimelineEntry[]>();

  static async of(entries: readonly TimelineEntry[], pace: Pace): Promise<RelatedEntries> {
    const related = new RelatedEntries();
    for (const entry of entries) {
      related.#add(entry);
      if (pace.isDue(1 + entry.specVersions.length)) await pace.rest();
    }
    return related;
  }

  /** Whether a change, a deployment or the removal of a stack stands for the entry. */
  isPartOfAnother(entry: TimelineEntry): boolean {
    if (entry.kind === 'command') return entry.changedObject !== '';
    if (entry.kind !== 'change') return false;
    return this.#deployedVersions.has(entry.specVersions[0] ?? '') || this.#precedesStackRemoval(entry);
  }

  /** The author of an entry that was stored without one. `docker stack deploy` gets the authors of its changes. */
  authorOf(entry: TimelineEntry): string {
    if (entry.kind === 'change') return this.#commandOf(entry)?.author ?? '';
    if (entry.kind !== 'deployment') return '';
    const changes = entry.specVersions.flatMap((version) => this.#changes.get(version) ?? []);
    const authors = changes.map((change) => change.author || this.authorOf(change));
    return [...new Set(authors.filter(Boolean))].join(', ');
  }

  #add(entry: TimelineEntry): void {
    const { kind, action, changedObject, endMs, stack, specVersions } = entry;
    if (kind === 'command' && changedObject !== '') append(this.#commands, commandKey(changedObject, endMs), entry);
    if (kind === 'change' && specVersions[0] !== undefined) append(this.#changes, specVersions[0], entry);
    if (kind === 'deployment') for (const version of specVersions) this.#deployedVersions.add(version);
    if (action === STACK_REMOVAL) append(this.#stackRemovals, stack, entry);
  }

  /** The last command for the object that began before the change, and ended at about its time. */
  #commandOf({ changedObject, startMs, storeVersion }: TimelineEntry): TimelineEntry | undefined {
    const isRemoval = storeVersion === 0n;
    const candidates = [-CLOCK_SLACK_MS, 0, CLOCK_SLACK_MS]
      .flatMap((offsetMs) => this.#commands.get(commandKey(changedObject, startMs + offsetMs)) ?? [])
      .filter((command) => (isRemoval ? REMOVALS.includes(actionOf(command)) : command.storeVersion <= storeVersion));
    return candidates.sort((a, b) => Number(b.storeVersion - a.storeVersion) || b.startMs - a.startMs)[0];
  }

  /** If the last services go at once, each may find the stack empty. So a stack's removal also hides an earlier one. */
  #precedesStackRemoval({ action, stack, startMs }: TimelineEntry): boolean {
    if (action !== SERVICE_REMOVAL && action !== STACK_REMOVAL) return false;
    const delaysMs = (this.#stackRemovals.get(stack) ?? []).map((removal) => removal.startMs - startMs);
    if (action === SERVICE_REMOVAL) return delaysMs.some((delayMs) => delayMs >= 0 && delayMs < STACK_REMOVAL_MS);
    return delaysMs.some((delayMs) => delayMs > 0 && delayMs < CLOCK_SLACK_MS);
  }
}

/** Commands for one object share a key if they end within the same two seconds. */
function commandKey(object: string, atMs: number): string {
  return `${object} ${Math.floor(atMs / CLOCK_SLACK_MS)}`;
}

/** Release 0.13 stored a command's action only as the first two words of its text. */
function actionOf({ action, what }: TimelineEntry): string {
  return action || what.split(' ', 2).join(' ');
}

function append(lists: Map<string, TimelineEntry[]>, key: string, entry: TimelineEntry): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [entry]);
  else list.push(entry);
}
