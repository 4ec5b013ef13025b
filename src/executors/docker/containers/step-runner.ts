import { DisplacedError } from '../../../agent/exec/index.js';
import { canceled, LinkedController, WakeUp } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import type { BoundFile } from './container-config.js';
import type { ContainerStep, StartedContainer, StepDeps } from './container-step.js';
import { foldersStep } from '../volumes/folder-volumes.js';
import { postStartStep } from './post-start.js';
import { proxyFolderStep } from './proxy-folder.js';
import { sharedNetworkStep } from '../networks/shared-network.js';

/** Each function builds a step for a task, or returns undefined if the task does not need it. */
const STEPS: readonly ((deps: StepDeps) => ContainerStep | undefined)[] = [
  foldersStep,
  proxyFolderStep,
  postStartStep,
  sharedNetworkStep,
];

/** Calls the steps of one task, one after another. {@link ContainerStep} describes each call. */
export class StepRunner {
  readonly #steps: readonly ContainerStep[];
  readonly #shutdown: StepDeps['shutdown'];

  /** Throws if a label that configures a step is invalid. */
  constructor(deps: StepDeps) {
    this.#steps = STEPS.flatMap((build) => build(deps) ?? []);
    this.#shutdown = deps.shutdown;
  }

  get hasWorkAfterStart(): boolean {
    return this.#steps.some((step) => step.afterStart !== undefined);
  }

  async beforeCreate(signal: AbortSignal): Promise<void> {
    for (const step of this.#steps) await step.beforeCreate?.(signal);
  }

  async writeFiles(signal: AbortSignal): Promise<readonly BoundFile[]> {
    const files: BoundFile[] = [];
    for (const step of this.#steps) files.push(...((await step.writeFiles?.(signal)) ?? []));
    return files;
  }

  async networkMode(signal: AbortSignal): Promise<string | undefined> {
    for (const step of this.#steps) {
      const mode = await step.networkMode?.(signal);
      if (mode !== undefined) return mode;
    }
    return undefined;
  }

  async isOutdated(container: ContainerInspect, signal: AbortSignal): Promise<boolean> {
    for (const step of this.#steps) {
      if (await step.isOutdated?.(container, signal)) return true;
    }
    return false;
  }

  async beforeStart(signal: AbortSignal): Promise<void> {
    for (const step of this.#steps) await step.beforeStart?.(signal);
  }

  async afterStart(container: ContainerInspect, signal: AbortSignal): Promise<void> {
    const started: StartedContainer = {
      id: container.Id,
      unlessLost: (work) => this.#unlessLost(container, work, signal),
    };
    for (const step of this.#steps) await step.afterStart?.(started, signal);
  }

  /** Stops the container and throws a `DisplacedError` if a step reports a loss. */
  async checkLosses(container: ContainerInspect, signal: AbortSignal): Promise<void> {
    const loss = await this.#lossOf(container, signal);
    if (loss !== undefined) await this.#stopAfter(loss, signal);
  }

  /** Notifies when {@link checkLosses} should be called again. */
  watch(wakeUp: WakeUp): Disposable {
    const watches = new DisposableStack();
    for (const step of this.#steps) watches.use(step.watch?.(wakeUp));
    return watches;
  }

  async #lossOf(container: ContainerInspect, signal: AbortSignal): Promise<string | undefined> {
    for (const step of this.#steps) {
      const loss = await step.lossOf?.(container, signal);
      if (loss !== undefined) return loss;
    }
    return undefined;
  }

  async #stopAfter(loss: string, signal: AbortSignal): Promise<never> {
    await this.#shutdown(signal);
    throw new DisplacedError(loss);
  }

  /** After a loss, the work ends before the container is stopped, because the stop removes files that the work writes. */
  async #unlessLost<T>(
    container: ContainerInspect,
    work: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const wakeUp = new WakeUp();
    using _losses = this.watch(wakeUp);
    using both = new LinkedController(signal);
    const untilLost = async (): Promise<string> => {
      for (;;) {
        // With the outer signal, because a loss also counts if it has made the work fail.
        const loss = await this.#lossOf(container, signal);
        if (loss !== undefined) return loss;
        await wakeUp.wait(both.signal);
      }
    };
    const working = work(both.signal);
    const otherHasEnded = canceled('the wait for hooks');
    const endOther = (): void => both.abort(otherHasEnded);
    const [watched] = await Promise.allSettled([untilLost().finally(endOther), working.finally(endOther)]);
    if (watched.status === 'fulfilled') return this.#stopAfter(watched.value, signal);
    if (watched.reason !== otherHasEnded) throw watched.reason;
    return working;
  }
}
