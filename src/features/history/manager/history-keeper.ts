import { History, type Finding, type ReadTimelineRequest } from '../../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  MINUTE_MS,
  OneAtATime,
  Pace,
  runTogether,
  sleep,
  SteadyClock,
  SwarmError,
  WakeUp,
  within,
  type Component,
} from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import type { Store } from '../../../store/index.js';
import { actsForLeader, type PastProblem } from '../../alerts/manager/index.js';
import { objectName, type AuditEvent } from '../../audit/manager/index.js';
import { KEPT_MS } from '../model/ranges.js';
import { addSample, expireSamples, readChart } from './charts.js';
import { commandEvent } from './command-events.js';
import { Copier, type CopierDeps } from './copier.js';
import { storedDeploymentEvents } from './deployment-events.js';
import { FindingRecorder } from './finding-recorder.js';
import {
  fileFindings,
  PAGE_SIZE,
  pagesOf,
  type FileDamage,
  type FileFailure,
  type HistoryFile,
} from './history-file.js';
import { expireBoots, OutageWatch, recordBoots } from './outages.js';
import { readTimeline } from './read-timeline.js';
import { Sampler, type SamplerDeps } from './sampler.js';
import { mayYieldEvents, storeEvents } from './store-events.js';
import { Timeline, type TimelineEvent } from './timeline.js';

const TICK_MS = 1_000;

/** The number of events that wait in memory while the disk fails or stalls. Further ones are dropped. */
const QUEUE_MAX = 20_000;

/** How long a reader waits for a disk that stalls. */
const STALL_MS_MAX = 10_000;

/**
 * The name of the note in the file that holds the time of the last removal of expired records. After a restart, the
 * steady clock continues from that time.
 */
const EXPIRY_NOTE = 'expiry';

/** What the history needs of a manager's machine. */
export interface HistoryMachine {
  readonly openFile: (path: string) => HistoryFile;
  /** Changes when the machine restarts. Empty if that cannot be told. */
  readonly bootId: string;
}

interface HistoryDeps extends HistoryMachine, CopierDeps, SamplerDeps {
  readonly stateDir: string;
  readonly nodeId: string;
  readonly store: Store;
  /** The current findings. It returns the same array until the manager has searched for findings again. */
  readonly latestFindings: () => readonly Finding[] | undefined;
  /** Sends an alert about a problem that is already over, such as an outage. */
  readonly alert: (problem: PastProblem) => void;
}

/**
 * The parts that exist only while this manager is the one that records the swarm's events, which is normally the
 * leader.
 */
interface Recorder {
  readonly findings: FindingRecorder;
  readonly sampler: Sampler;
}

/**
 * Keeps the timeline and the charts, and serves the History RPCs. It runs on every manager. One manager, normally the
 * leader, records the swarm's events, and the others copy its records.
 */
export class HistoryKeeper implements Component {
  readonly #deps: HistoryDeps;
  readonly #file: HistoryFile;
  readonly #timeline: Timeline;
  readonly #copier: Copier;
  readonly #outages: OutageWatch;
  /** The events that are not in the file yet. With this queue, no request waits for the file or fails because of it. */
  readonly #queue: TimelineEvent[] = [];
  readonly #flushes = new OneAtATime();
  /** Notified at each tick. */
  readonly #writeIsDue = new WakeUp();
  /** Undefined while another manager records. */
  #recorder: Recorder | undefined;
  /** Whether this follower records because the leader runs stock Docker, or a release without a history. */
  #recordsAsFollower = false;
  /** The minute of the last tick, counted from 1970. */
  #minute: number | undefined;
  /**
   * The clock by which records expire. It does not follow a wall clock that jumps ahead, so such a jump deletes
   * nothing.
   */
  #steadyClock: SteadyClock | undefined;
  /** Set while the file cannot be used. */
  #failure: FileFailure | undefined;
  #damage: FileDamage | undefined;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
    this.#file = deps.openFile(`${deps.stateDir}/history.db`);
    this.#timeline = new Timeline(this.#file, deps.clock);
    this.#copier = new Copier(this.#file, deps);
    this.#outages = new OutageWatch(deps.bootId, this.#file, deps.clock);
  }

  service(): BoundService {
    return bindService(History, {
      readTimeline: (request, { signal }) => this.#readTimeline(request, signal),
      readChart: async (request, { signal }) => {
        await this.#prepareReading(signal);
        return { points: await readChart(this.#file, request, this.#deps.clock.nowMs()) };
      },
      readHistoryRecords: ({ position }) => this.#file.changes(position, PAGE_SIZE),
    });
  }

  /** What is wrong with this manager's file. */
  findings(): readonly Finding[] {
    const { nodeId } = this.#deps;
    return fileFindings({ nodeId, subject: this.#nameOf(nodeId) }, this.#damage, this.#failure);
  }

  /**
   * The audit log calls this when a client of this manager begins a request. It calls the returned function if the
   * request succeeds, which adds the request's event.
   */
  begin(request: AuditEvent): () => void {
    const { clock, store } = this.#deps;
    const event = store.view((tx) => commandEvent(tx, request, clock.nowMs(), store.version));
    return () => {
      if (event !== undefined) this.#enqueue({ ...event, endMs: clock.nowMs() });
    };
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, [
        (inner) => this.#followStore(inner),
        (inner) => this.#keepTicking(inner),
        (inner) => this.#keepWriting(inner),
        (inner) => this.#copier.run(inner),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.#tryFile(() => this.#flush());
      await this.#file.close();
    }
  }

  async #readTimeline(request: ReadTimelineRequest, signal: AbortSignal) {
    await this.#prepareReading(signal);
    const pace = new Pace(this.#deps.clock, signal);
    const ofOtherManagers = this.#copier
      .unreachableManagers()
      .map((nodeId) => `manager ${this.#nameOf(nodeId)} does not answer, so its last entries may be missing`);
    const ofOwnFile = this.findings().map(({ what }) => what);
    const listed = await readTimeline(this.#timeline, request, pace);
    return { ...listed, warnings: [...ofOtherManagers, ...ofOwnFile] };
  }

  /**
   * Writes the queued events, because a user who has just changed something expects to see it. Throws if the disk
   * stalls, since the reading would then wait behind a write.
   */
  async #prepareReading(signal: AbortSignal): Promise<void> {
    const { clock, nodeId } = this.#deps;
    try {
      await within(clock, STALL_MS_MAX, signal, async () => {
        if (this.#failure === undefined) await this.#flush();
        this.#damage = await this.#file.damage();
      });
    } catch (error) {
      if (signal.aborted || !isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        `manager ${this.#nameOf(nodeId)} cannot read its history, because its disk does not answer: try again later, or ask another manager`,
      );
    }
  }

  async #followStore(signal: AbortSignal): Promise<never> {
    const { store, group, clock } = this.#deps;
    using subscription = store.watch({
      tables: ['node', 'service', 'task', 'resource', 'secret'],
      commits: false,
      filter: (change) => (group.isLeading || this.#recordsAsFollower) && mayYieldEvents(change),
    });
    for (;;) {
      const changes = await subscription.next(signal);
      const nowMs = clock.nowMs();
      const pace = new Pace(clock, signal);
      for (const change of changes) {
        if (change.kind === 'commit') continue;
        for (const event of store.view((tx) => storeEvents(tx, change, nowMs))) this.#enqueue(event);
        if (pace.isDue()) await pace.rest();
      }
    }
  }

  /** Does not wait for writes. Otherwise a disk that has stalled would look like a time without a leader. */
  async #keepTicking(signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleep(this.#deps.clock, TICK_MS, signal);
      // The writes report a file that fails.
      await this.#outages.load().catch(() => undefined);
      this.#tick();
      this.#writeIsDue.notify();
    }
  }

  #tick(): void {
    const { store, group, nodeId, alert } = this.#deps;
    const status = group.status();
    const records = store.view((tx) => actsForLeader(tx, status));
    this.#recordsAsFollower = records && !status.isLeading;
    this.#recorder = records ? (this.#recorder ?? this.#beginRecording()) : undefined;

    const outage = this.#outages.check(status, this.#nameOf(nodeId));
    if (outage !== undefined) {
      alert(outage);
      this.#enqueue(outage);
    }
  }

  async #keepWriting(signal: AbortSignal): Promise<never> {
    for (;;) {
      await this.#writeIsDue.wait(signal);
      await this.#tryFile(() => this.#write(new Pace(this.#deps.clock, signal)), signal);
    }
  }

  async #write(pace: Pace): Promise<void> {
    const { clock, latestFindings } = this.#deps;
    await this.#outages.save();
    await this.#flush(pace);
    await this.#recorder?.findings.record(latestFindings(), pace);
    this.#damage = await this.#file.damage();

    this.#steadyClock ??= new SteadyClock(clock, Number(await this.#file.note(EXPIRY_NOTE)) || undefined);
    const lastMinute = this.#minute;
    this.#minute = Math.floor(clock.nowMs() / MINUTE_MS);
    if (lastMinute === undefined || lastMinute === this.#minute) return;
    await this.#expire(this.#steadyClock.nowMs(), pace);
    await this.#recordMinute(lastMinute * MINUTE_MS, pace);
  }

  /**
   * Starts the recording on this manager. It adds the events of the deployments that the store still has, because they
   * may have ended while no manager recorded.
   */
  #beginRecording(): Recorder {
    const { store, clock, latestFindings } = this.#deps;
    for (const event of store.view(storedDeploymentEvents)) {
      if (clock.nowMs() - event.startMs < KEPT_MS) this.#enqueue(event);
    }
    const findings = new FindingRecorder(latestFindings(), { store, clock, timeline: this.#timeline });
    return { findings, sampler: new Sampler(this.#deps) };
  }

  async #expire(steadyMs: number, pace: Pace): Promise<void> {
    await this.#file.setNote(EXPIRY_NOTE, String(steadyMs));
    await expireSamples(this.#file, steadyMs);
    await expireBoots(this.#file, steadyMs);
    await this.#timeline.trim(steadyMs, pace);
  }

  /** Stores the usage of the minute that has just ended, and the reboots that nodes have reported in it. */
  async #recordMinute(startMs: number, pace: Pace): Promise<void> {
    const nowMs = this.#deps.clock.nowMs();
    const boots = this.#deps.usage.takeBoots();
    if (this.#recorder === undefined) return;
    await addSample(this.#file, this.#recorder.sampler.take(), startMs, pace);
    for (const page of pagesOf([...boots])) {
      for (const [nodeId, rebootMs] of await recordBoots(this.#file, page, nowMs)) {
        const what = `node ${this.#nameOf(nodeId)} rebooted`;
        this.#enqueue({ topic: what, kind: 'node', tone: 'warning', startMs: rebootMs, what, nodeId });
      }
      if (pace.isDue(page.length)) await pace.rest();
    }
  }

  #enqueue(event: TimelineEvent): void {
    if (this.#queue.length < QUEUE_MAX) this.#queue.push(event);
  }

  /**
   * Writes the events that are in the queue now. Later ones wait for the next flush, so that they are written together.
   * An event leaves the queue only after its write, so a failed write is tried again.
   */
  #flush(pace?: Pace): Promise<void> {
    return this.#flushes.run(async () => {
      for (const page of pagesOf(this.#queue)) {
        await this.#timeline.add(page);
        this.#queue.splice(0, page.length);
        if (pace?.isDue(page.length)) await pace.rest();
      }
    });
  }

  /** Runs work that uses the file. A failure of the file becomes a finding, and does not stop the manager. */
  async #tryFile(work: () => Promise<void>, signal?: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    try {
      await work();
      this.#failure = undefined;
    } catch (error) {
      if (signal?.aborted || !isSwarmError(error)) throw error;
      if (this.#failure !== undefined) return;
      log.warn({ error: errorText(error) }, 'cannot keep the history; trying again');
      this.#failure = { why: errorText(error), sinceMs: clock.nowMs() };
    }
  }

  #nameOf(nodeId: string): string {
    return this.#deps.store.view((tx) => objectName(tx, nodeId));
  }
}
