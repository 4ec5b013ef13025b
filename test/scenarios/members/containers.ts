import { ExitError, type ReportHealthWait } from '../../../src/agent/exec/index.js';
import { HealthWait, imageOfSpec, serviceNameOf, type Task } from '../../../src/api/index.js';
import { randomInt, sleep, type Random } from '../../../src/base/index.js';
import { isPatient } from '../../../src/features/start-order/model/index.js';
import type { SimController, SimScript } from '../../../src/sim/index.js';
import type { ServiceWorld } from '../harness/service-world.js';
import { mountsOf } from '../takeovers/swarm.js';
import { flawOf, PREVIEW, UNHEALTHY_MS, type Flaw } from './project.js';

const START_MS = 500;
const STOP_MS = [0, 500, 3_000];
const PROBE_MS = 1_000;

/** How long a task with this flaw may run before it exits by itself. A member needs about 3 s to join its group. */
const RUN_MS: Partial<Record<Flaw, readonly number[]>> = { exits: [2_000], crashes: [4_000, 5_000, 20_000, 45_000] };

/** One run of a member's container. Its times are on the monotonic clock. */
export interface Run {
  readonly member: string;
  readonly task: Task;
  readonly node: string;
  readonly volume: string;
  readonly image: string;
  readonly flaw: Flaw | undefined;
  readonly startMs: number;
  /** Whether it is the primary, or follows the primary. Its health check asks this. */
  hasJoined: boolean;
  /** When it first passed its health check. */
  healthyMs?: number;
  /** When its flaw showed: it exited, or its time to become healthy was over. */
  failedMs?: number;
  endMs?: number;
}

/** The containers of all members, with health checks as the docker executor awaits them. */
export class Containers {
  onStart: (run: Run) => void = () => undefined;
  readonly #byTask = new Map<string, Run>();
  readonly #byMember = new Map<string, Run[]>();

  constructor(
    private readonly world: ServiceWorld,
    private readonly random: Random,
  ) {
    world.script = (task) => this.#script(task);
  }

  /** Makes the tasks of a new node wait for their health checks. */
  watch(node: string): void {
    const { executor } = this.world.host(node);
    const { intercept } = executor;
    executor.intercept = (controller) => {
      intercept?.(controller);
      const start = controller.start.bind(controller);
      controller.start = async (signal, report) => {
        await start(signal);
        await this.#untilHealthy(controller, report, signal);
      };
    };
  }

  ofTask(id: string): Run | undefined {
    return this.#byTask.get(id);
  }

  /** From the oldest. */
  runsOf(member: string): readonly Run[] {
    return this.#byMember.get(member) ?? [];
  }

  lastOf(member: string): Run | undefined {
    return this.runsOf(member).at(-1);
  }

  /** The containers of these members that run. */
  running(members: readonly string[]): readonly Run[] {
    return members.flatMap((member) => this.lastOf(member) ?? []).filter(({ endMs }) => endMs === undefined);
  }

  filesOf({ node, volume }: Run): string[] {
    return this.world.host(node).executor.localVolumes.volumes.get(volume)?.files ?? [];
  }

  crash({ node, task }: Run): void {
    this.world.host(node).executor.crash(task.id, 1);
  }

  #script(task: Task): SimScript {
    const flaw = flawOf(imageOfSpec(task.spec));
    const choices = flaw && RUN_MS[flaw];
    const runMs = choices?.[randomInt(this.random, choices.length)];
    return {
      startMs: START_MS,
      shutdownMs: STOP_MS[randomInt(this.random, STOP_MS.length)] ?? 0,
      ...(flaw === 'missing' && { prepareError: 'No such image' }),
      ...(runMs !== undefined && { runMs, exitCode: 1 }),
      onStart: () => this.#started(task),
      onExit: (code) => this.#exited(task, code),
    };
  }

  #started(task: Task): void {
    const service = serviceNameOf(task);
    const image = imageOfSpec(task.spec);
    const flaw = flawOf(image);
    const run: Run = {
      member: /\d$/.test(service) ? service : `${service}.${task.slot}`,
      task,
      node: task.nodeId,
      volume: mountsOf(task)[0]?.source.replace('{{.Task.Slot}}', `${task.slot}`) ?? '',
      image,
      flaw,
      startMs: this.world.clock.monotonicMs(),
      // Nobody cares what the members of a preview write.
      hasJoined: service.startsWith(PREVIEW) && flaw === undefined,
    };
    this.#byTask.set(task.id, run);
    this.onStart(run);
    this.#byMember.set(run.member, [...this.runsOf(run.member), run]);
  }

  #exited(task: Task, code: number): void {
    const run = this.ofTask(task.id);
    if (run === undefined) return;
    run.endMs = this.world.clock.monotonicMs();
    if (run.flaw !== undefined && run.flaw in RUN_MS && code === 1) run.failedMs = run.endMs;
  }

  async #untilHealthy(controller: SimController, report: ReportHealthWait | undefined, signal: AbortSignal) {
    const { clock } = this.world;
    const run = this.ofTask(controller.task.id);
    if (run === undefined) throw new ExitError(1, '');
    let reported = HealthWait.NONE;
    while (run.endMs === undefined) {
      if (run.hasJoined) {
        run.healthyMs ??= clock.monotonicMs();
        return;
      }
      const isOverdue = clock.monotonicMs() - run.startMs >= UNHEALTHY_MS;
      if (isOverdue && run.flaw !== undefined) run.failedMs ??= clock.monotonicMs();
      if (isOverdue && (!isPatient(controller.task.spec) || controller.task.hasWayBack === true)) {
        await controller.terminate();
        throw new ExitError(1, 'unhealthy container');
      }
      const wait = isOverdue ? HealthWait.OVERDUE : HealthWait.STARTED;
      if (wait !== reported) report?.(wait, isOverdue ? 'unhealthy container' : '');
      reported = wait;
      await sleep(clock, PROBE_MS, signal);
    }
    throw new ExitError(1, '');
  }
}
