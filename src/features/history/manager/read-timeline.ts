import type { ReadTimelineRequest, TimelineEntry } from '../../../api/index.js';
import { compareTexts, HOUR_MS, invalid, LONG_STEP, MINUTE_MS, type Pace } from '../../../base/index.js';
import { REMOVALS, SERVICE_REMOVAL } from './command-events.js';
import { STACK_REMOVAL } from './store-events.js';
import type { Timeline } from './timeline.js';

/** The limit on the entries in one answer, which keeps it well below the size limit of a message. */
const LISTED_MAX = 2_000;

/**
 * How far the times of a command and of the change that it made may differ. Different managers, with different clocks,
 * may have recorded the two.
 */
const CLOCK_SLACK_MS = 2_000;

/** The entry for a stack's removal hides the removals of its services that happened up to this long before. */
const STACK_REMOVAL_MS = MINUTE_MS;

/**
 * Returns the newest entries that match the request, sorted by their start times. A month may have 50,000 entries, so
 * each loop over them yields to the event loop.
 */
export async function readTimeline(timeline: Pick<Timeline, 'since'>, request: ReadTimelineRequest, pace: Pace) {
  const { sinceMs, isRestricted } = request;
  const untilMs = request.untilMs || Infinity;
  if (!(sinceMs <= untilMs)) throw invalid('since: must be a time before until');
  // An extra hour is read, because the deployment or command that made a change may have ended before `sinceMs`.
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
    // The list is cut whenever it has doubled, because one sort of all entries would block the event loop for too long.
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

/**
 * Whether only admins may see the entry. That is so for commands, as in the audit log, and for findings about the swarm
 * as a whole, because those name users and webhooks.
 */
function isForAdmins(entry: TimelineEntry): boolean {
  const isAboutSwarm = !isAboutApplication(entry) && entry.nodeId === '';
  return entry.kind === 'command' || (entry.kind === 'finding' && isAboutSwarm);
}

function isAboutApplication({ stack, service }: { readonly stack: string; readonly service: string }): boolean {
  return stack !== '' || service !== '';
}

/**
 * Whether the entry matches the request's filters. A request for one stack, service or node also gets the entries that
 * may explain its problems: outages, and entries about nodes or deployments.
 */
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

/**
 * Links the entries of changes to the entries of the commands and deployments that made them. That happens when the
 * timeline is read, because the entries may have been recorded by different managers, or at different times.
 */
class RelatedEntries {
  /** The commands that changed a service or node, by {@link commandKey}. */
  readonly #commands = new Map<string, TimelineEntry[]>();
  /** The changes of services, by the version of the spec that each belongs to. */
  readonly #changes = new Map<string, TimelineEntry[]>();
  /** The versions of service specs that deployments have stored. */
  readonly #deployedVersions = new Set<string>();
  /** The entries for removals of stacks, by the stack's name. */
  readonly #stackRemovals = new Map<string, TimelineEntry[]>();

  static async of(entries: readonly TimelineEntry[], pace: Pace): Promise<RelatedEntries> {
    const related = new RelatedEntries();
    for (const entry of entries) {
      related.#add(entry);
      if (pace.isDue(1 + entry.specVersions.length)) await pace.rest();
    }
    return related;
  }

  /**
   * Whether the entry is hidden, because the entry of a change, a deployment or a stack's removal already covers it.
   */
  isPartOfAnother(entry: TimelineEntry): boolean {
    if (entry.kind === 'command') return entry.changedObject !== '';
    if (entry.kind !== 'change') return false;
    return this.#deployedVersions.has(entry.specVersions[0] ?? '') || this.#precedesStackRemoval(entry);
  }

  /**
   * Finds the author of an entry that was stored without one. A change gets the user of its command. A deployment by
   * `docker stack deploy`, which sends each change separately, gets the authors of its changes.
   */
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

  /**
   * Finds the command that made a change. It is the last command for the same object that began before the change, and
   * ended at about the time of the change.
   */
  #commandOf({ changedObject, startMs, storeVersion }: TimelineEntry): TimelineEntry | undefined {
    const isRemoval = storeVersion === 0n;
    const candidates = [-CLOCK_SLACK_MS, 0, CLOCK_SLACK_MS]
      .flatMap((offsetMs) => this.#commands.get(commandKey(changedObject, startMs + offsetMs)) ?? [])
      .filter((command) => (isRemoval ? REMOVALS.includes(actionOf(command)) : command.storeVersion <= storeVersion));
    return candidates.sort((a, b) => Number(b.storeVersion - a.storeVersion) || b.startMs - a.startMs)[0];
  }

  /**
   * Whether the entry is a removal that a stack's removal shortly afterwards covers. That may be another removal of the
   * same stack: if the last services are removed at once, each of them may find the stack empty, and add such an entry.
   */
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

/** The action of a command's entry. A stored entry may lack the field; its text begins with the action. */
function actionOf({ action, what }: TimelineEntry): string {
  return action || what.split(' ', 2).join(' ');
}

function append(lists: Map<string, TimelineEntry[]>, key: string, entry: TimelineEntry): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [entry]);
  else list.push(entry);
}
