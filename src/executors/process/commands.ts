import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

import { containerSpec, type AccessAction } from '../../agent/exec/index.js';
import { taskName, type Task, type TaskExec } from '../../api/index.js';
import { canceled, Code, Handoff, LinkedController, NEVER, SwarmError, untilAborted } from '../../base/index.js';
import { withUsualPriority } from '../../platform/system/priority.js';
import { inputData, type SentPart, type TunnelPart } from '../../rpc/index.js';
import { commandScript, type RunPlan } from './run-script.js';
import type { Supervisor } from './supervisor.js';
import { signalGroup } from './system-process.js';

/** Commands of a task whose exit codes can still be asked for. */
const REMEMBERED_MAX = 64;

type Parts = AsyncGenerator<SentPart, void, undefined>;

/** Further commands beside a process task, with its environment, rights and limits. */
export class TaskCommands {
  readonly #children = new Map<string, ChildProcess>();

  constructor(
    private readonly supervisor: Supervisor,
    private readonly planOf: (exec: TaskExec) => Promise<RunPlan>,
  ) {}

  async *serve(task: Task, action: AccessAction, input: AsyncIterable<TunnelPart>, signal: AbortSignal): Parts {
    if (action.case === 'exec' && !action.value.tty) return yield* this.#exec(action.value, input, signal);
    if (action.case === 'inspectExec') return yield* this.#inspect(action.value);
    if (action.case === 'killExec') return yield this.#kill(action.value);
    if (action.case === 'inspect') {
      const answer = JSON.stringify(asContainer(task, await this.supervisor.isRunning()));
      return yield { case: 'ready', value: { answer } };
    }
    const remedy =
      action.case === 'exec'
        ? 'it has no terminal: use swarmctl task exec -T, or docker exec without -t'
        : 'it has only exec: read its output with swarmctl task logs, and copy with exec and cat or tar';
    throw new SwarmError(Code.FAILED_PRECONDITION, `task ${taskName(task)} is a process, so ${remedy}`);
  }

  async *#exec(exec: TaskExec, input: AsyncIterable<TunnelPart>, signal: AbortSignal): Parts {
    const { detach, takesInput } = exec;
    const plan = await this.planOf(exec);
    signal.throwIfAborted();
    const child = withUsualPriority(() =>
      spawn('/bin/sh', ['-c', commandScript(plan)], {
        cwd: '/',
        env: { ...plan.environment },
        detached: true,
        stdio: detach ? 'ignore' : [takesInput ? 'pipe' : 'ignore', 'pipe', 'pipe'],
      }),
    );
    await once(child, 'spawn');
    const ended = this.#watch(child, detach ? NEVER : signal);
    const ready: SentPart = { case: 'ready', value: { execId: this.#remember(child), takesInput } };
    if (detach) {
      child.unref();
      return yield ready;
    }
    // A command may end without reading its input.
    if (child.stdin !== null) pipeline(inputData(input), child.stdin).catch(() => undefined);
    const output = new Handoff<SentPart>();
    const passing = [pass(child.stdout, 'data', output), pass(child.stderr, 'errorData', output)];
    void Promise.allSettled([...passing, ended]).then(() => output.close());
    try {
      yield ready;
      yield* untilAborted(output, signal);
      yield* exitOf(child);
    } finally {
      output.close();
    }
  }

  /** Kills a command's process group when the command, its caller or the task ends. */
  async #watch(child: ChildProcess, signal: AbortSignal): Promise<void> {
    using life = new LinkedController(signal);
    const exited = new Promise((resolve) => child.once('exit', resolve));
    await Promise.race([exited, this.supervisor.wait(life.signal).catch(() => undefined)]);
    life.abort(canceled('the command'));
    try {
      if (child.pid !== undefined) signalGroup(child.pid, constants.signals.SIGKILL);
    } catch {
      // It has become another user, as sudo does.
    }
    await exited;
  }

  #remember(child: ChildProcess): string {
    const [oldest = ''] = this.#children.keys();
    if (this.#children.size >= REMEMBERED_MAX) this.#children.delete(oldest);
    this.#children.set(String(child.pid), child);
    return String(child.pid);
  }

  #child(execId: string): ChildProcess {
    const child = this.#children.get(execId);
    if (child === undefined) throw new SwarmError(Code.NOT_FOUND, 'the node does not know this command any more');
    return child;
  }

  #kill(execId: string): SentPart {
    // Its group follows, in `#watch`.
    this.#child(execId).kill('SIGKILL');
    return { case: 'ready', value: {} };
  }

  #inspect(execId: string): readonly SentPart[] {
    const child = this.#child(execId);
    return [{ case: 'ready', value: { answer: JSON.stringify({ Pid: child.pid }) } }, ...exitOf(child)];
  }
}

async function pass(stream: Readable | null, kind: 'data' | 'errorData', output: Handoff<SentPart>): Promise<void> {
  for await (const value of stream ?? []) if (!(await output.put({ case: kind, value: value as Buffer }))) return;
}

function exitOf({ exitCode, signalCode }: ChildProcess): readonly SentPart[] {
  const value = signalCode === null ? exitCode : 128 + constants.signals[signalCode];
  return value === null ? [] : [{ case: 'exitCode', value }];
}

/** As much of a container as the docker CLI reads before `exec`. */
function asContainer(task: Task, isRunning: boolean): object {
  const { image, labels } = containerSpec(task);
  return {
    Id: task.id,
    Name: `/${taskName(task)}`,
    State: { Status: isRunning ? 'running' : 'exited', Running: isRunning },
    Config: { Image: image, Labels: labels, Tty: false },
    HostConfig: {},
  };
}
