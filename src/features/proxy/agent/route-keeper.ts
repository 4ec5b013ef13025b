import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { Controller } from '../../../agent/exec/index.js';
import type { Worker } from '../../../agent/worker.js';
import { hasEnded, SwarmProxy, TaskState, taskState } from '../../../api/index.js';
import {
  aborted,
  backOffMs,
  Code,
  errorText,
  isSwarmError,
  reportBug,
  runTogether,
  sleep,
  untilAborted,
  WakeUp,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import { createClient, type RpcChannel, type RpcClient } from '../../../rpc/index.js';
import { isProxyTask } from '../../../specs/labels.js';
import { METRICS_URL } from '../model/traefik-monitoring.js';
import { HEALTH_COMMAND, STATUS_COMMAND } from '../model/traefik.js';
import { askProxy, runningProxy, traefikVersionOf } from './proxy-task.js';
import { RoutesFile, type Routes } from './routes-file.js';
import { TrafficMeter } from './traffic-meter.js';

/**
 * How often a proxy that serves the current routes is asked for its status. For each answer, our plugin also tries to
 * connect to the services' ports.
 */
const STATUS_PERIOD_MS = 15_000;
/** The delays between status requests while a proxy starts, or has yet to load the current routes file. */
const POLL_BACK_OFF = { baseMs: 100, factorMs: 50, maxMs: 2_000 };
const RETRY_MS = 1_000;

type Leader = RpcClient<typeof SwarmProxy>;

/**
 * Writes the leader's routes into the proxy's tasks on this node, and reports to the leader which routes they serve. It
 * does nothing on a node without such a task.
 */
export class RouteKeeper {
  #routes: Routes | undefined;
  readonly #files = new WeakMap<Controller, RoutesFile>();
  readonly #meters = new WeakMap<Controller, TrafficMeter>();
  /** The backends that refused connections when the plugin last tried them, and the routes of that time. */
  #tried = { refused: [] as string[], version: '', atMs: -Infinity };
  readonly #wakeUps = { follow: new WakeUp(), write: new WakeUp(), report: new WakeUp() };

  constructor(private readonly deps: { readonly worker: Pick<Worker, 'tasks'>; clock: Clock; log: FeatureLog }) {}

  /** Wakes the keeper. Call it when the node's tasks have changed. */
  reconcile(): void {
    this.#wakeUps.follow.notify();
    this.#wakeUps.write.notify();
  }

  /** Runs for as long as the agent's session with the dispatcher lasts. */
  run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    const leader = createClient(SwarmProxy, channel);
    return runTogether(signal, [
      (inner) => this.#follow(leader, inner),
      (inner) => this.#keepWriting(inner),
      (inner) => this.#keepReporting(leader, inner),
    ]);
  }

  #proxies() {
    return [...this.deps.worker.tasks()].filter(({ task }) => isProxyTask(task.spec) && !hasEnded(task));
  }

  #fileOf(proxy: Controller): RoutesFile {
    const file = this.#files.get(proxy) ?? new RoutesFile(proxy, this.deps.clock);
    this.#files.set(proxy, file);
    return file;
  }

  /**
   * Receives the routes from the leader, while this node has a task of the proxy. The routes file arrives in parts, and
   * only the last part has a version.
   */
  async #follow(leader: Leader, signal: AbortSignal): Promise<void> {
    for (;;) {
      this.#routes = undefined;
      while (this.#proxies().length === 0) await this.#wakeUps.follow.wait(signal);
      try {
        let text = '';
        for await (const part of untilAborted(leader.followRoutes({}, { signal }), signal)) {
          text += part.text;
          if (part.version === '') continue;
          this.#routes = { ...part, text };
          text = '';
          this.#wakeUps.write.notify();
        }
      } catch (error) {
        signal.throwIfAborted();
        // A stock leader does not know the call, so asking it again is useless. The proxy keeps the routes
        // file that it has.
        if (isSwarmError(error, Code.UNIMPLEMENTED)) await aborted(signal);
        reportBug(this.deps.log, error);
        this.deps.log.debug({ error: errorText(error) }, "cannot follow the proxy's routes, will retry");
      }
      await sleep(this.deps.clock, RETRY_MS, signal);
    }
  }

  /** Writes the routes into each task of the proxy, and wakes the reporter when there is something new to report. */
  async #keepWriting(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    let lastFailure = '';
    let lastSummary = '';
    for (;;) {
      const routes = this.#routes;
      const proxies = this.#proxies();
      const isAnyStarting = proxies.some(({ task }) => taskState(task) < TaskState.RUNNING);
      let waitMs = isAnyStarting ? POLL_BACK_OFF.baseMs : Infinity;
      for (const { task, controller } of proxies) {
        if (!routes || !controller || taskState(task) < TaskState.STARTING) continue;
        try {
          await this.#fileOf(controller).update(routes, signal);
        } catch (error) {
          reportBug(log, error);
          signal.throwIfAborted();
          const failure = errorText(error);
          if (failure !== lastFailure) log.warn({ error: failure }, "cannot write the proxy's routes");
          lastFailure = failure;
          waitMs = RETRY_MS;
        }
      }
      const taskStates = proxies.map(({ task, controller }) => [
        task.id,
        taskState(task),
        controller && this.#fileOf(controller).isIncomplete,
      ]);
      const summary = [routes?.version, this.#countPeriodMs(), ...taskStates].join();
      if (summary !== lastSummary) this.#wakeUps.report.notify();
      lastSummary = summary;
      const wakeAtMs = waitMs === Infinity ? undefined : clock.monotonicMs() + waitMs;
      await this.#wakeUps.write.waitUntil(clock, wakeAtMs, signal);
    }
  }

  /** How often a release needs the counters. Undefined without a release. */
  #countPeriodMs(): number | undefined {
    const periods = this.#routes?.balancers.flatMap(({ countPeriodMs }) => countPeriodMs || []) ?? [];
    return periods.length === 0 ? undefined : Math.min(...periods);
  }

  /**
   * Tells the leader which routes Traefik serves, and what it has counted: often until the routes are the current ones,
   * and then every 15 s, or as a release needs it.
   */
  async #keepReporting(leader: Leader, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    for (let attempts = 0; ; ) {
      const wanted = this.#routes?.version;
      const proxy = runningProxy(this.deps.worker);
      if (wanted === undefined || proxy === undefined) {
        await this.#wakeUps.report.wait(signal);
        continue;
      }
      const startMs = clock.monotonicMs();
      try {
        const traefikVersion = await traefikVersionOf(proxy, clock, signal);
        const report = { ...(await this.#read(proxy, signal)), traefikVersion };
        await callWithin(clock, RPC_TIMEOUT_MS, signal, (call) => leader.reportRoutes(report, call));
        attempts = report.version === wanted ? 0 : attempts + 1;
      } catch (error) {
        signal.throwIfAborted();
        reportBug(log, error);
        log.debug({ error: errorText(error) }, 'cannot report what the proxy serves, will retry');
        attempts++;
      }
      // The pause is at least as long as this attempt took, so that a slow node is not kept busy.
      const tookMs = Math.min(clock.monotonicMs() - startMs, STATUS_PERIOD_MS);
      const periodMs = this.#countPeriodMs() ?? STATUS_PERIOD_MS;
      const waitMs = Math.max(tookMs, attempts === 0 ? periodMs : backOffMs(attempts, POLL_BACK_OFF));
      await this.#wakeUps.report.waitUntil(clock, clock.monotonicMs() + waitMs, signal);
    }
  }

  /**
   * Reads Traefik's status and, if they are due, its metrics. One command prints both. The first line that starts with
   * `#` is the beginning of the metrics.
   */
  async #read(proxy: Controller, signal: AbortSignal) {
    const nowMs = this.deps.clock.monotonicMs();
    const isForRelease = this.#countPeriodMs() !== undefined;
    const isDue = isForRelease || (this.#meters.get(proxy)?.isDue(nowMs) ?? true);
    // The frequent readings for a release do not try the services' ports again.
    const isTried = nowMs - this.#tried.atMs < STATUS_PERIOD_MS && this.#tried.version === this.#routes?.version;
    const status = isForRelease && isTried ? HEALTH_COMMAND : STATUS_COMMAND;
    const command = isDue ? [...status, METRICS_URL] : status;
    const lines = await askProxy(proxy, command, this.deps.clock, signal);
    const metricsStart = lines.findIndex((line) => line.startsWith('#'));
    const [writeId = '', ...refusedNow] = metricsStart < 0 ? lines : lines.slice(0, metricsStart);
    const version = this.#fileOf(proxy).noteLoaded(writeId);
    if (status === STATUS_COMMAND) this.#tried = { refused: refusedNow, version, atMs: nowMs };
    const { refused } = this.#tried;
    this.#wakeUps.write.notify();
    if (metricsStart < 0) return { version, refused, ...(this.#meters.has(proxy) && { traffic: {} }) };
    const meter = this.#meters.get(proxy) ?? new TrafficMeter();
    this.#meters.set(proxy, meter);
    return { version, refused, traffic: meter.read(lines, nowMs) };
  }
}
