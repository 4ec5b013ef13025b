import { isComplete, LogStream, type Logs, type Task, type TaskSpec } from '../../../api/index.js';
import { Code, errorText, oneLine, SwarmError, type FeatureLog } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import type { Replacer } from '../../data/manager/index.js';
import { logOf } from '../../jobs/model/single-run.js';
import { parseSnapshots, type Snapshot } from '../model/index.js';
import type { JudgeEntry } from '../model/job-author.js';
import { notesIn, scratchIn } from '../model/pipe.js';
import { failureOf } from '../model/reading-jobs.js';
import { resticTask } from '../model/restic-task.js';
import { withLeaderJob } from './leader-job.js';
import type { SessionDeps } from './repository-session.js';

export interface RestoreDeps extends SessionDeps {
  readonly log: FeatureLog;
  readonly replacer: Replacer;
  readonly judgeEntry: JudgeEntry;
  readonly connectLogs: () => RpcClient<typeof Logs>;
}

/** Why a task did not complete, with the remedy, and its last errors. */
export function explain(task: Task, { connectLogs }: RestoreDeps, signal: AbortSignal): ReturnType<typeof failureOf> {
  return failureOf(task, connectLogs(), signal);
}

/** What a completed load wants its user to know. The volume is whole, so a log that cannot be read stops nothing. */
export async function notesOf(task: Task, { connectLogs }: RestoreDeps, signal: AbortSignal): Promise<string[]> {
  if (scratchIn(task.spec) === undefined) return [];
  try {
    return notesIn(await logOf(connectLogs(), task.id, LogStream.STDOUT, signal)).map((line) => oneLine(line));
  } catch (error) {
    signal.throwIfAborted();
    return [`warning: cannot read whether the load has left out an index or a trigger: ${errorText(error)}`];
  }
}

/** All that backup jobs have stored in the repository. If the leader is lost meanwhile, the next removes the job. */
export function listSnapshots(
  repository: TaskSpec,
  nodeId: string,
  deps: RestoreDeps,
  signal: AbortSignal,
): Promise<readonly Snapshot[]> {
  const job = { name: 'swarmctl-snapshots', task: resticTask({ task: repository }, { kind: 'snapshots' }), nodeId };
  const read = async (ended: Task): Promise<readonly Snapshot[]> => {
    if (isComplete(ended)) return parseSnapshots(await logOf(deps.connectLogs(), ended.id, LogStream.STDOUT, signal));
    const { reason, lines } = await explain(ended, deps, signal);
    const said = lines.length === 0 ? '' : ` (it said: ${lines.slice(-2).join('; ')})`;
    throw new SwarmError(Code.ABORTED, `cannot read the snapshots: ${reason}${said}`);
  };
  return withLeaderJob(deps, job, read, signal);
}
