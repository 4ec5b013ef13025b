import {
  DeployedService_Change,
  DeployedService_State,
  hasHealthCheck,
  isRunnable,
  TaskState,
  taskState,
  withPausedUpdateAs,
  type DeployedService,
  type Deployment,
  type Task,
} from '../../../api/index.js';
import type { Step } from '../render/steps.js';
import { ProgressView } from '../service/progress-view.js';
import type { Session } from '../session.js';
import { shortName } from './plan-summary.js';

const { WORKING, WAITING, STALLED, DONE, FAILED, HELD_BACK, OVERTAKEN } = DeployedService_State;
const { UNCHANGED, REPEATED, REMOVED } = DeployedService_Change;

/** How often the tasks are read, to tell what a slow service waits for. */
const TASKS_PERIOD_MS = 5_000;

/** The count of a larger service shows its progress, and reading its tasks would slow the leader down. */
const TASKS_READ_MAX = 500;

/** Shows a step for each service of a deployment, or with `--verbose` each change of its record. */
export class DeploymentView {
  readonly #details: ProgressView;
  #tasks: readonly Task[] = [];
  #readMs: number;

  constructor(private readonly session: Session) {
    this.#details = new ProgressView(session.terminal);
    this.#readMs = session.clock.monotonicMs();
  }

  get isVerbose(): boolean {
    return this.session.report.isVerbose;
  }

  async show(deployment: Deployment): Promise<void> {
    const services = deployment.services.filter(({ summary }) => summary !== '');
    if (this.isVerbose) {
      const lines = services.map(({ name, summary, reason }) => ({
        name,
        headline: summary,
        reasons: reason ? [reason] : [],
      }));
      return this.#details.show(...lines);
    }
    await this.#readTasks(services.filter(needsTasks));
    await this.session.report.step(...services.map((deployed) => this.#stepOf(deployment, deployed)));
  }

  nameOf({ stack }: Pick<Deployment, 'stack'>, service: string): string {
    return this.isVerbose ? service : shortName(stack, service);
  }

  /** A text of the leader with short names, and without SwarmKit's sentence about a paused update. A command stays. */
  inUsersWords(deployment: Deployment, text: string): string {
    if (this.isVerbose) return text;
    const names = new Set(deployment.services.map(({ name }) => name));
    return withPausedUpdateAs(text, 'its new version has failed').replaceAll(
      /(?:swarmctl|docker) [^;]*|[\w./-]+/g,
      (word) => (names.has(word) ? this.nameOf(deployment, word) : word),
    );
  }

  /** They only add to the words, so a failure does not count. */
  async #readTasks(working: readonly DeployedService[]): Promise<void> {
    const { clock, control, call } = this.session;
    if (working.length === 0 || clock.monotonicMs() - this.#readMs < TASKS_PERIOD_MS) return;
    const filters = { serviceIds: working.map(({ serviceId }) => serviceId) };
    this.#tasks = await control.listTasks({ filters }, { ...call, timeoutMs: TASKS_PERIOD_MS }).then(
      ({ tasks }) => tasks,
      () => [],
    );
    this.#readMs = clock.monotonicMs();
  }

  #activityOf({ serviceId, isJob }: DeployedService): string {
    const tasks = this.#tasks.filter((task) => task.serviceId === serviceId);
    const has = (state: TaskState, isWanted = true) =>
      tasks.some((task) => taskState(task) === state && isRunnable(task) === isWanted);
    if (has(TaskState.PREPARING)) return 'getting its image and files';
    if (has(TaskState.STARTING) && tasks.some(({ spec }) => hasHealthCheck(spec)))
      return 'started, and not healthy yet';
    if (has(TaskState.RUNNING, false)) return 'waiting for the old task to stop';
    return isJob ? 'running' : 'starting';
  }

  #stepOf(deployment: Deployment, deployed: DeployedService): Step {
    const { name, state, change, isJob, wanted, running } = deployed;
    const isRemoved = change === REMOVED;
    // A service without replicas, such as the job of a backup, has nothing to wait for.
    const isIdle = wanted === 0 && !isRemoved && !isJob;
    const changesNothing = deployment.services.every(
      (one) => one.change === UNCHANGED || (one.isJob && one.change === REPEATED),
    );
    const isMinor = change === UNCHANGED || isIdle || changesNothing;
    const step = { key: name, label: this.nameOf(deployment, name), isMinor };
    const reason = this.inUsersWords(deployment, deployed.reason);
    const count = wanted > 1 ? `${running} of ${wanted} running` : undefined;
    switch (state) {
      case DONE:
        return {
          ...step,
          state: 'done',
          detail: isRemoved || isJob || running === 0 ? deployed.summary : (count ?? 'running'),
        };
      case WAITING:
      case HELD_BACK:
        return { ...step, state: 'waiting', detail: reason };
      case WORKING:
      case STALLED: {
        const isWrong = state === STALLED || deployed.endedTaskIds.length > 0;
        const activity = isRemoved ? 'stopping' : (!isWrong && reason) || this.#activityOf(deployed);
        const detail = count === undefined || isRemoved ? activity : `${count}, ${activity}`;
        return { ...step, state: 'running', detail, problem: isWrong ? reason : '' };
      }
      case FAILED:
        return { ...step, state: 'failed' };
      case OVERTAKEN:
        return { ...step, state: 'failed', detail: reason };
    }
  }
}

function needsTasks({ state, change, wanted, running }: DeployedService): boolean {
  return state === WORKING && change !== REMOVED && Math.max(wanted, running) <= TASKS_READ_MAX;
}
