// A session is an idle task with the repository's keys, in which the leader runs scripts/swarm.sh by exec. Exec is used
// so that what the commands print ends up in no container's log.
import { taskState, TaskState, type TaskSpec } from '../../../api/index.js';
import { HOUR_MS, oneLine, refusal } from '../../../base/index.js';
import { openTask, type TunnelOpener } from '../../../rpc/index.js';
import { whyNotComplete } from '../../jobs/model/single-run.js';
import { jobNode, type LeaderJobDeps } from '../../jobs/manager/leader-jobs.js';
import { SESSION_NAME } from '../model/index.js';
import { IDLE_SCRIPT } from '../model/disk-use.js';
import { withContainer } from '../model/restic-task.js';
import { swarmFailure, swarmProgram } from '../model/swarm-series.js';
import { withLeaderJob } from './leader-job.js';

/** How long a session's task lives. It then exits by itself, so it ends even under a leader that knows no sessions. */
export const SESSION_MS = 3 * HOUR_MS;

/** How much of the end of a command's error output is kept. */
export const ERROR_CHARACTERS_MAX = 4_096;

/** Runs scripts/swarm.sh in the session's task with these arguments, and returns its output. */
export type RepositorySession = (args: readonly string[], input?: AsyncIterable<Uint8Array>) => Promise<string>;

export interface SessionDeps extends LeaderJobDeps {
  readonly tunnels: TunnelOpener;
  /** The id of the leader's node. */
  readonly nodeId: string;
}

/** Starts a session, lets `use` run commands in it, and removes it. */
export function withSession<T>(
  deps: SessionDeps,
  repository: TaskSpec,
  use: (session: RepositorySession) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const node = deps.store.view((tx) => jobNode(tx, deps.nodeId));
  if (node === undefined) {
    throw refusal('no node can run restic: one must be active, and have this release of swarmd');
  }
  return withLeaderJob(
    deps,
    { name: SESSION_NAME, task: idleTask(repository, SESSION_MS), nodeId: node.id, usesRunning: true },
    (started) => {
      if (taskState(started) === TaskState.RUNNING) return use(sessionIn(deps.tunnels, started.id, signal));
      throw refusal(`restic's task does not start: ${oneLine(whyNotComplete(started))}`);
    },
    signal,
  );
}

/** A task that only waits, so that commands can run in it. */
export function idleTask(repository: TaskSpec, lifeMs: number): TaskSpec {
  return withContainer(repository, {
    command: ['sh', '-c', `${IDLE_SCRIPT} ${lifeMs / 1_000} & wait`],
    args: [],
  });
}

function sessionIn(tunnels: TunnelOpener, taskId: string, signal: AbortSignal): RepositorySession {
  return async (args, input) => {
    const value = { command: [...swarmProgram(), ...args], takesInput: input !== undefined };
    using tunnel = await openTask(tunnels, taskId, { case: 'exec', value }, signal);
    if (input !== undefined) tunnel.feed(input);
    const output: Uint8Array[] = [];
    let errors = '';
    let exitCode: number | undefined;
    for await (const part of tunnel.output) {
      if (part.case === 'data') output.push(Buffer.from(part.value));
      if (part.case === 'errorData')
        errors = (errors + Buffer.from(part.value).toString()).slice(-ERROR_CHARACTERS_MAX);
      if (part.case === 'exitCode') exitCode = part.value;
    }
    if (exitCode === 0) return Buffer.concat(output).toString();
    throw refusal(
      swarmFailure(exitCode, errors, 'the file that you give to cluster backup with --to, and run that again'),
    );
  };
}
