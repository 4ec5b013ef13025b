import { create, TaskSchema } from '../../api/index.js';
import {
  canceled,
  Code,
  errorText,
  invalid,
  isObject,
  newId,
  NEVER,
  pollUntil,
  SECOND_MS,
  sleep,
  SwarmError,
  within,
  type Clock,
  type Random,
} from '../../base/index.js';
import { executorTask } from './executor-task.js';
import { MemoryLog } from './memory-log.js';
import { executorProblem } from './shape.js';
import type { Executor, ExecutorCheck, ExecutorTask } from './types.js';

/** The default of `ExecutorCheck.timeoutMs`. */
const STEP_TIMEOUT_MS = 10 * SECOND_MS;

/** How long a task must go on to count as running. */
const OBSERVATION_MS = 200;

/** The grace period of a stop that has one. */
const GRACE_MS = SECOND_MS;

/** A list of what runs may lag behind, as that of a Docker Engine does. */
const COUNTING = { periodMs: 50, timeoutMs: 2 * SECOND_MS };

/** Holds the id of the task. Children inherit it, so they are found even after their parent has ended. */
const MARK = 'SWARMKIT_CHECKED_TASK';

const NO_DEPENDENCIES = { secret: () => undefined, config: () => undefined, volume: () => undefined };

export interface ContractDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** The machine's processes that have this `NAME=value` in their environment. Absent if it cannot tell. */
  readonly processes?: { count(variable: string): number; kill(variable: string): void };
}

type Example = 'runs' | 'completes' | 'fails' | 'cannotStart';
type Ending = 'success' | 'failure';

/** What every executor must do. Each rule gets a new executor and a new task of the kind that it names. */
const RULES: readonly (readonly [rule: string, example: Example, check: (trial: Trial) => Promise<void>])[] = [
  [
    'a task runs until it is stopped',
    'runs',
    async (trial) => {
      await trial.start();
      await trial.expectRunning();
      await trial.stopWhileWaiting(GRACE_MS);
    },
  ],
  [
    'a stop without a grace period ends a task',
    'runs',
    async (trial) => {
      await trial.start();
      await trial.stopWhileWaiting(0);
    },
  ],
  ['a task that completes ends with 0, however often wait is called', 'completes', (trial) => endsIn('success', trial)],
  [
    'a task that fails is reported as failed, however often wait is called',
    'fails',
    (trial) => endsIn('failure', trial),
  ],
  [
    'a task that cannot start is reported as failed',
    'cannotStart',
    async (trial) => {
      if ((await trial.endingOf(trial.start())) === 'success') await trial.expectEnd('failure');
    },
  ],
  [
    'a repeated prepare, start, stop or remove changes nothing',
    'runs',
    async (trial) => {
      await trial.start();
      await trial.start();
      await trial.expectRunning();
      await trial.stopWhileWaiting(GRACE_MS);
      await trial.remove();
      await trial.remove();
    },
  ],
  [
    'an unknown task can be stopped and removed, and has not completed',
    'runs',
    async (trial) => {
      await trial.expectEnd('failure');
      await trial.remove();
    },
  ],
  [
    'a start that was cancelled can be repeated',
    'runs',
    async (trial) => {
      await trial.cancelStart();
      await trial.start();
      await trial.expectRunning();
    },
  ],
  ['a start that was cancelled leaves nothing after stop and remove', 'runs', (trial) => trial.cancelStart()],
  [
    'a wait that was cancelled leaves the task running',
    'runs',
    async (trial) => {
      await trial.start();
      await trial.expectRunning();
      await trial.expectRunning();
    },
  ],
  [
    'after a restart, a task can be started again, and runs once',
    'runs',
    async (trial) => {
      await trial.start();
      await trial.restart();
      if (trial.keepsTasks) await trial.expectRunning();
      else await trial.remove();
      await trial.start();
      await trial.expectRunning();
      await trial.stopWhileWaiting(GRACE_MS);
    },
  ],
  ['after a crash, the next executor stops a task by its handle', 'runs', (trial) => trial.stopAfterCrash()],
  ['after a restart, a kept task has still completed', 'completes', (trial) => endsAfterRestartIn('success', trial)],
  ['after a restart, a kept task has still failed', 'fails', (trial) => endsAfterRestartIn('failure', trial)],
];

async function endsIn(ending: Ending, trial: Trial): Promise<void> {
  await trial.start();
  await trial.expectEnd(ending);
  await trial.expectEnd(ending);
}

async function endsAfterRestartIn(ending: Ending, trial: Trial): Promise<void> {
  if (!trial.keepsTasks) return;
  await trial.start();
  await trial.restart();
  await trial.expectEnd(ending);
}

/** The rules that the executor breaks, each with what it did. */
export async function brokenRules(check: ExecutorCheck, deps: ContractDeps): Promise<readonly string[]> {
  checkShape(check);
  const broken: string[] = [];
  for (const [rule, example, run] of RULES) {
    if (check[example] === undefined) continue;
    const trial = new Trial(await newExecutor(check), example, check, deps);
    const errors: unknown[] = [];
    await run(trial).catch((error: unknown) => errors.push(error));
    await trial.cleanUp().catch((error: unknown) => errors.push(error));
    if (errors.length > 0) broken.push(`${rule}: ${errorText(errors[0])}`);
  }
  return broken;
}

function checkShape(check: unknown): void {
  const given = isObject(check) ? check : {};
  const allowed = ['create', 'runs', 'completes', 'fails', 'cannotStart', 'countRunning', 'timeoutMs'];
  const unknown = Object.keys(given).find((name) => !allowed.includes(name));
  if (unknown !== undefined) throw invalid(`there is no option ${unknown}, only ${allowed.join(', ')}`);
  if (typeof given['create'] !== 'function') throw invalid('create must be a function that returns a new executor');
  const missing = ['runs', 'completes', 'fails'].find((name) => !isObject(given[name]));
  if (missing !== undefined) throw invalid(`${missing} must be the fields of a task, such as { image: 'web' }`);
}

async function newExecutor(check: ExecutorCheck): Promise<Executor> {
  const executor = await check.create();
  const problem = executorProblem(executor);
  if (problem !== undefined) throw invalid(`create: ${problem}`);
  return executor;
}

/** The executor has not answered, or has answered wrongly. That is never the failure of a task. */
class Breach extends SwarmError {
  constructor(message: string) {
    super(Code.FAILED_PRECONDITION, message);
  }
}

/** One task of one executor, with the steps of which the rules are made. */
class Trial {
  readonly #task: ExecutorTask;
  readonly #life = new AbortController();
  /** How many tasks ran before this one was touched. An earlier trial may have left some. */
  #others: number | undefined;
  #handle: string | undefined;

  constructor(
    private executor: Executor,
    example: Example,
    private readonly check: ExecutorCheck,
    private readonly deps: ContractDeps,
  ) {
    const { clock, random } = deps;
    const id = newId(random);
    const blank = create(TaskSchema, {
      id,
      slot: 1n,
      serviceAnnotations: { name: example },
      spec: { runtime: { case: 'container', value: {} } },
    });
    const handles = { get: () => this.#handle, set: async (_id: string, handle: string) => (this.#handle = handle) };
    const taskDeps = { dependencies: NO_DEPENDENCIES, output: new MemoryLog(clock), clock, life: this.#life.signal };
    const env = { ...check[example]?.env, [MARK]: id };
    this.#task = { ...executorTask(blank, { ...taskDeps, handles }), ...check[example], id, env };
  }

  get keepsTasks(): boolean {
    return this.executor.keepsTasks === true;
  }

  async start(): Promise<void> {
    await this.#countOwn();
    await this.#call('prepare', (signal) => this.executor.prepare?.(this.#task, signal));
    await this.#call('start', (signal) => this.executor.start(this.#task, signal));
  }

  /** Such a start may succeed or fail, but it must end. */
  async cancelStart(): Promise<void> {
    await this.#countOwn();
    await this.#call('prepare', (signal) => this.executor.prepare?.(this.#task, signal));
    const cancel = new AbortController();
    const starting = this.#call('a cancelled start', () => this.executor.start(this.#task, cancel.signal));
    cancel.abort(canceled('the start'));
    await this.endingOf(starting);
  }

  /** Replaces the executor, as a node does that closes and starts again. */
  async restart(): Promise<void> {
    if (!this.keepsTasks) await this.remove();
    this.executor = await newExecutor(this.check);
  }

  /** An executor that saves no handle says that its tasks end with its process. */
  async stopAfterCrash(): Promise<void> {
    await this.start();
    if (this.#handle === undefined) return;
    await this.expectRunning();
    this.executor = await newExecutor(this.check);
    await this.#stop(0);
    await this.#expectCount(0);
  }

  async remove(): Promise<void> {
    await this.#stop(0);
    await this.#call('remove', (signal) => this.executor.remove?.(this.#task, signal));
    this.#handle = undefined;
  }

  async stopWhileWaiting(graceMs: number): Promise<void> {
    const waiting = this.endingOf(this.#call('wait, after stop,', (signal) => this.executor.wait(this.#task, signal)));
    await Promise.all([waiting, this.#stop(graceMs).then(() => this.#expectCount(0))]);
  }

  /** Waits for a moment, and cancels the wait. A wait may ignore that, because the node does not depend on it. */
  async expectRunning(): Promise<void> {
    const cancel = new AbortController();
    const waiting = (async () => this.executor.wait(this.#task, cancel.signal))().then(
      (code) => `wait resolved with ${code ?? 'nothing'}`,
      (error: unknown) => `wait rejected with "${errorText(error)}"`,
    );
    const early = await Promise.race([waiting, sleep(this.deps.clock, OBSERVATION_MS, NEVER)]);
    cancel.abort(canceled('the wait'));
    if (early !== undefined) throw new Breach(`${early} while the task should run`);
    await this.#expectCount(1);
  }

  async expectEnd(expected: Ending): Promise<void> {
    const waiting = this.#call('wait', (signal) => this.executor.wait(this.#task, signal));
    const code: unknown = await (expected === 'success' ? waiting : waiting.catch(failureCode));
    if (code !== undefined && !Number.isInteger(code))
      throw new Breach('wait resolved with something else than a code');
    const ending = code === undefined || code === 0 ? 'success' : 'failure';
    if (ending !== expected) throw new Breach(`wait reported ${ending}`);
  }

  async endingOf(call: Promise<unknown>): Promise<Ending> {
    return (await call.then(() => 0, failureCode)) === 0 ? 'success' : 'failure';
  }

  async cleanUp(): Promise<void> {
    try {
      await this.remove();
      await this.#expectCount(0);
    } finally {
      this.deps.processes?.kill(this.#mark);
      this.#life.abort(canceled('the check'));
    }
  }

  async #stop(graceMs: number): Promise<void> {
    const grace = new AbortController();
    const endGrace = (): void => grace.abort(canceled('the grace period'));
    if (graceMs === 0) endGrace();
    const timer = this.deps.clock.setTimer(graceMs, endGrace);
    await this.#call('stop', () => this.executor.stop(this.#task, grace.signal)).finally(() => timer.cancel());
  }

  /** How often the task runs; undefined if the author has given no way to tell. */
  async #countOwn(): Promise<number | undefined> {
    const all = await this.check.countRunning?.();
    this.#others ??= all;
    return all === undefined ? undefined : all - (this.#others ?? 0);
  }

  get #mark(): string {
    return `${MARK}=${this.#task.id}`;
  }

  async #expectCount(expected: number): Promise<void> {
    let problem: string | undefined;
    const look = async (): Promise<true | undefined> => {
      problem = await this.#countProblem(expected);
      return problem === undefined || undefined;
    };
    await pollUntil(look, { ...COUNTING, clock: this.deps.clock, signal: NEVER });
    if (problem !== undefined) throw new Breach(problem);
  }

  async #countProblem(expected: number): Promise<string | undefined> {
    const count = (await this.#countOwn()) ?? expected;
    if (count !== expected) return `countRunning shows the task ${count} times, not ${expected}`;
    const isLeftOver = expected === 0 && (this.deps.processes?.count(this.#mark) ?? 0) > 0;
    return isLeftOver ? 'a process of the task has outlived stop: signal its whole process group' : undefined;
  }

  async #call<T>(name: string, call: (signal: AbortSignal) => Promise<T> | T): Promise<T> {
    const timeoutMs = this.check.timeoutMs ?? STEP_TIMEOUT_MS;
    const named = async (signal: AbortSignal): Promise<T> => {
      try {
        return await call(signal);
      } catch (error) {
        throw new SwarmError(Code.ABORTED, `${name} threw "${errorText(error)}"`, { cause: error });
      }
    };
    return within(this.deps.clock, timeoutMs, NEVER, named).catch((error: SwarmError) => {
      throw error.code === Code.ABORTED ? error : new Breach(`${name} gave no answer within ${timeoutMs} ms`);
    });
  }
}

/** Takes an error of the executor as the failure of its task. */
function failureCode(error: unknown): number {
  if (error instanceof Breach) throw error;
  return 1;
}
