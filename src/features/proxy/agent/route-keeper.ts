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
import { STATUS_COMMAND } from '../model/traefik.js';
import { askProxy, runningProxy, traefikVersionOf } from './proxy-task.js';
import { RoutesFile, type Routes } from './routes-file.js';
import { TrafficMeter } from './traffic-meter.js';

/** Between two questions to a proxy that serves the current routes. Each also tries the ports of the services. */
const STATUS_PERIOD_MS = 15_000;
/** Between checks of a proxy that starts, or has yet to read its file. */
const POLL_BACK_OFF = { baseMs: 100, factorMs: 50, maxMs: 2_000 };
const RETRY_MS = 1_000;

type Leader = RpcClient<typeof SwarmProxy>;

/** Gives the proxy's tasks on this node the leader's routes, and reports what they serve. Idle without such a task. */
export class RouteKeeper {
  #routes: Routes | undefined;
  readonly #files = new WeakMap<Controller, RoutesFile>();
  readonly #meters = new WeakMap<Controller, TrafficMeter>();
  readonly #wakeUps = { follow: new WakeUp(), write: new WakeUp(), report: new WakeUp() };

  constructor(private readonly deps: { readonly worker: Pick<Worker, 'tasks'>; clock: Clock; log: FeatureLog }) {}

  /** Call it when the node's tasks have changed. */
  reconcile(): void {
    this.#wakeUps.follow.notify();
    this.#wakeUps.write.notify();
  }

  /** Runs for one session. */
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

  async #follow(leader: Leader, signal: AbortSignal): Promise<void> {
    for (;;) {
      this.#routes = undefined;
      while (this.#proxies().length === 0) await this.#wakeUps.follow.wait(signal);
      try {
        let text = '';
        for await (const part of untilAborted(leader.followRoutes({}, { signal }), signal)) {
          text += part.text;
          if (part.version === '') continue;
          [this.#routes, text] = [{ ...part, text }, ''];
          this.#wakeUps.write.notify();
        }
      } catch (error) {
        signal.throwIfAborted();
        // Under a stock or older leader, the proxy keeps the file that it has.
        if (isSwarmError(error, Code.UNIMPLEMENTED)) await aborted(signal);
        reportBug(this.deps.log, error);
        this.deps.log.debug({ error: errorText(error) }, "cannot follow the proxy's routes, will retry");
      }
      await sleep(this.deps.clock, RETRY_MS, signal);
    }
  }

  async #keepWriting(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    for (let [failure, known] = ['', '']; ; ) {
      const [routes, proxies] = [this.#routes, this.#proxies()];
      let waitMs = proxies.some(({ task }) => taskState(task) < TaskState.RUNNING) ? POLL_BACK_OFF.baseMs : Infinity;
      for (const { task, controller } of proxies) {
        if (!routes || !controller || taskState(task) < TaskState.STARTING) continue;
        try {
          await this.#fileOf(controller).update(routes, signal);
        } catch (error) {
          reportBug(log, error);
          signal.throwIfAborted();
          if (errorText(error) !== failure) log.warn({ error: errorText(error) }, "cannot write the proxy's routes");
          [failure, waitMs] = [errorText(error), RETRY_MS];
        }
      }
      const standing = [
        routes?.version,
        ...proxies.map(({ task, controller }) => [
          task.id,
          taskState(task),
          controller && this.#fileOf(controller).isIncomplete,
        ]),
      ].join();
      if (standing !== known) this.#wakeUps.report.notify();
      known = standing;
      await this.#wakeUps.write.waitUntil(
        clock,
        waitMs === Infinity ? undefined : clock.monotonicMs() + waitMs,
        signal,
      );
    }
  }

  async #keepReporting(leader: Leader, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    for (let misses = 0; ; ) {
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
        misses = report.version === wanted ? 0 : misses + 1;
      } catch (error) {
        signal.throwIfAborted();
        reportBug(log, error);
        log.debug({ error: errorText(error) }, 'cannot report what the proxy serves, will retry');
        misses++;
      }
      // A slow node gets as long a pause as the command took.
      const tookMs = Math.min(clock.monotonicMs() - startMs, STATUS_PERIOD_MS);
      const waitMs = misses === 0 ? STATUS_PERIOD_MS : Math.max(tookMs, backOffMs(misses, POLL_BACK_OFF));
      await this.#wakeUps.report.waitUntil(clock, clock.monotonicMs() + waitMs, signal);
    }
  }

  /** One command prints the status and then the metrics, which begin with a comment. */
  async #read(proxy: Controller, signal: AbortSignal) {
    const nowMs = this.deps.clock.monotonicMs();
    const isDue = this.#meters.get(proxy)?.isDue(nowMs) ?? true;
    const command = isDue ? [...STATUS_COMMAND, METRICS_URL] : STATUS_COMMAND;
    const lines = await askProxy(proxy, command, this.deps.clock, signal);
    const end = lines.findIndex((line) => line.startsWith('#'));
    const [stamp = '', ...refused] = end < 0 ? lines : lines.slice(0, end);
    const version = this.#fileOf(proxy).noteLoaded(stamp);
    this.#wakeUps.write.notify();
    if (end < 0) return { version, refused, ...(this.#meters.has(proxy) && { traffic: {} }) };
    const meter = this.#meters.get(proxy) ?? new TrafficMeter();
    this.#meters.set(proxy, meter);
    return { version, refused, traffic: { routers: meter.read(lines, nowMs) } };
  }
}
