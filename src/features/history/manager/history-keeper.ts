import { History, type Finding } from '../../../api/index.js';
import { errorText, isSwarmError, Pace, runTogether, sleep, SteadyClock, type Component } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import type { Store } from '../../../store/index.js';
import { actsForLeader, type PastProblem } from '../../alerts/manager/index.js';
import { objectName, type Deed } from '../../audit/manager/index.js';
import { KEPT_MS, MINUTE_MS } from '../model/ranges.js';
import { addSample, expireSamples, readChart } from './charts.js';
import { commandOf } from './commands.js';
import { Copier, type CopierDeps } from './copier.js';
import { fileFindings, type FileFailure } from './file-findings.js';
import { FindingRecorder } from './finding-recorder.js';
import { PAGE, type HistoryFile } from './history-file.js';
import { happeningsOf, mayMatter } from './object-changes.js';
import { BOOTS, noteBoot, OutageWatch } from './outages.js';
import { readTimeline } from './read-timeline.js';
import { storedDeployments } from './record-changes.js';
import { Sampler, type SamplerDeps } from './sampler.js';
import { Timeline, type Happening } from './timeline.js';

const TICK_MS = 1_000;

/** Entries that wait in memory while the disk fails. */
const WAITING_MAX = 20_000;

/** The note with the last time by which records have expired. */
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
  readonly latestFindings: () => readonly Finding[] | undefined;
  readonly alert: (problem: PastProblem) => void;
}

/** Keeps the timeline and the charts on every manager. The leader records them, and the others copy. */
export class HistoryKeeper implements Component {
  readonly #deps: HistoryDeps;
  readonly #file: HistoryFile;
  readonly #timeline: Timeline;
  readonly #copier: Copier;
  readonly #outages: OutageWatch;
  /** So that no request waits for the file, or fails with it. */
  readonly #waiting: Happening[] = [];
  /** Undefined while another manager records. */
  #recording: { readonly findings: FindingRecorder; readonly sampler: Sampler } | undefined;
  #isStandIn = false;
  #minute: number | undefined;
  #steadyClock: SteadyClock | undefined;
  #failure: FileFailure | undefined;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
    this.#file = deps.openFile(`${deps.stateDir}/history.db`);
    this.#timeline = new Timeline(this.#file, deps.clock);
    this.#copier = new Copier(this.#file, deps);
    this.#outages = new OutageWatch(deps.bootId, this.#file, deps.clock);
  }

  service(): BoundService {
    const { clock } = this.#deps;
    const warningOf = (id: string) => `manager ${this.#nameOf(id)} does not answer, so its last entries may be missing`;
    return bindService(History, {
      readTimeline: async (request, { signal }) => {
        const pace = new Pace(clock, signal);
        if (this.#failure === undefined) await this.#write(pace);
        const warnings = [...this.#copier.silent().map(warningOf), ...this.findings().map(({ what }) => what)];
        return { ...(await readTimeline(this.#timeline, request, pace)), warnings };
      },
      readChart: async (request) => ({ points: readChart(this.#file, request, clock.nowMs()) }),
      readHistoryRecords: async ({ position }) => this.#file.changes(position, PAGE),
    });
  }

  findings(): readonly Finding[] {
    const { nodeId } = this.#deps;
    return fileFindings({ nodeId, subject: this.#nameOf(nodeId) }, this.#file.damage, this.#failure);
  }

  /** A client of this manager begins a request. Call the result if it succeeds. */
  begin(deed: Deed): () => void {
    const { clock, store } = this.#deps;
    const command = store.view((tx) => commandOf(tx, deed, clock.nowMs(), store.version));
    return () => this.#add(command && { ...command, endMs: clock.nowMs() });
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, [
        (inner) => this.#followStore(inner),
        (inner) => this.#keepTicking(inner),
        (inner) => this.#copier.run(inner),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.#usingFile(() => this.#write());
      this.#file.close();
    }
  }

  async #followStore(signal: AbortSignal): Promise<never> {
    const { store, group, clock } = this.#deps;
    using changes = store.watch({
      tables: ['node', 'service', 'task', 'resource', 'secret'],
      commits: false,
      filter: (event) => (group.isLeading || this.#isStandIn) && mayMatter(event),
    });
    for (;;) {
      const events = await changes.next(signal);
      const [nowMs, pace] = [clock.nowMs(), new Pace(clock, signal)];
      for (const event of events) {
        if (event.kind === 'commit') continue;
        for (const happening of store.view((tx) => happeningsOf(tx, event, nowMs))) this.#add(happening);
        if (pace.isDue()) await pace.rest();
      }
    }
  }

  async #keepTicking(signal: AbortSignal): Promise<never> {
    const { clock } = this.#deps;
    for (;;) {
      await sleep(clock, TICK_MS, signal);
      await this.#usingFile(() => this.#tick(new Pace(clock, signal)), signal);
    }
  }

  async #tick(pace: Pace): Promise<void> {
    const { store, group, clock, nodeId, latestFindings, alert } = this.#deps;
    const status = group.status();
    const isRecorder = store.view((tx) => actsForLeader(tx, status));
    this.#isStandIn = isRecorder && !status.isLeading;
    this.#recording = isRecorder ? (this.#recording ?? this.#beginRecording()) : undefined;
    const outage = this.#outages.check(status, this.#nameOf(nodeId));
    if (outage !== undefined) alert(outage);
    this.#add(outage);
    this.#outages.save();
    await this.#write(pace);
    await this.#recording?.findings.record(latestFindings(), pace);
    this.#steadyClock ??= new SteadyClock(clock, Number(this.#file.note(EXPIRY_NOTE)) || undefined);
    const before = this.#minute;
    this.#minute = Math.floor(clock.nowMs() / MINUTE_MS);
    if (before === undefined || before === this.#minute) return;
    await this.#expire(this.#steadyClock.nowMs(), pace);
    await this.#endMinute(before * MINUTE_MS, pace);
  }

  async #expire(steadyMs: number, pace: Pace): Promise<void> {
    this.#file.setNote(EXPIRY_NOTE, String(steadyMs));
    expireSamples(this.#file, steadyMs);
    this.#file.expire(BOOTS, steadyMs - KEPT_MS, PAGE);
    await this.#timeline.trim(steadyMs, pace);
  }

  /** Adds the deployments that the store still has, because they may have ended while nobody recorded. */
  #beginRecording() {
    const { store, clock, latestFindings } = this.#deps;
    store.view((tx) => {
      for (const deployment of storedDeployments(tx))
        if (clock.nowMs() - deployment.startMs < KEPT_MS) this.#add(deployment);
    });
    const findings = new FindingRecorder(latestFindings(), { store, clock, timeline: this.#timeline });
    return { findings, sampler: new Sampler(this.#deps) };
  }

  async #endMinute(startMs: number, pace: Pace): Promise<void> {
    const nowMs = this.#deps.clock.nowMs();
    const boots = this.#deps.usage.takeBoots();
    if (this.#recording === undefined) return;
    await addSample(this.#file, this.#recording.sampler.take(), startMs, pace);
    for (const [nodeId, boot] of boots) {
      const atMs = noteBoot(this.#file, nodeId, boot, nowMs);
      const what = `node ${this.#nameOf(nodeId)} rebooted`;
      if (atMs !== undefined) this.#add({ topic: what, kind: 'node', tone: 'warning', startMs: atMs, what, nodeId });
      if (pace.isDue()) await pace.rest();
    }
  }

  #add(happening: Happening | undefined): void {
    if (happening !== undefined && this.#waiting.length < WAITING_MAX) this.#waiting.push(happening);
  }

  async #write(pace?: Pace): Promise<void> {
    for (let [next] = this.#waiting; next !== undefined; [next] = this.#waiting) {
      this.#timeline.add(next);
      this.#waiting.shift();
      if (pace?.isDue()) await pace.rest();
    }
  }

  async #usingFile(work: () => Promise<void>, signal?: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    try {
      await work();
      this.#failure = undefined;
    } catch (error) {
      if (signal?.aborted || !isSwarmError(error)) throw error;
      if (this.#failure === undefined) log.warn({ error: errorText(error) }, 'cannot keep the history; trying again');
      this.#failure ??= { why: errorText(error), sinceMs: clock.nowMs() };
    }
  }

  #nameOf(nodeId: string): string {
    return this.#deps.store.view((tx) => objectName(tx, nodeId));
  }
}
