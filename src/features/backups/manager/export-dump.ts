// `data export`: streams a dump, a file or a folder from a snapshot to the client, through an idle task with restic.
import { taskState, TaskState, type ExportDumpRequest, type Task } from '../../../api/index.js';
import { Handoff, HOUR_MS, newId, oneLine, refusal } from '../../../base/index.js';
import { openTask, type TunnelOpener } from '../../../rpc/index.js';
import { whyNotComplete } from '../../jobs/model/single-run.js';
import { jobNode } from '../../jobs/manager/leader-jobs.js';
import { chooseSnapshot, lineageOf, SECRET_FILE, wantedFor, type Snapshot } from '../model/index.js';
import { swarmFailure, swarmProgram } from '../model/swarm-series.js';
import { pathInVolume, readPath, untilMark, type ReadOutput } from './export-files.js';
import { withLeaderJob } from './leader-job.js';
import { ERROR_CHARACTERS_MAX, idleTask } from './repository-session.js';
import { listSnapshots, type RestoreDeps } from './restore-jobs.js';
import { sourceOf } from './restore-sources.js';

/**
 * How long an export's task lives, which is as long as a backup may take. It then exits, even if the leader was lost.
 */
const EXPORT_MS = 12 * HOUR_MS;

/**
 * Yields the chosen snapshot, and then the data of its dump or of the requested path, no faster than the caller reads.
 */
export async function* exportDump(
  { volume, nodeId, repository: given, snapshot: id, from, path: givenPath }: ExportDumpRequest,
  deps: RestoreDeps,
  signal: AbortSignal,
): AsyncGenerator<{ readonly snapshot: Snapshot } | { readonly data: Uint8Array }, void, undefined> {
  const { store, tunnels, random } = deps;
  const path = givenPath === undefined ? undefined : pathInVolume(givenPath);
  const { repository, settings: series } = store.view((tx) => sourceOf(tx, volume, given));
  const all = await listSnapshots(repository, { nodeId, wanted: wantedFor(id) }, deps, signal);
  const { snapshot } = chooseSnapshot(all, {
    volume,
    series,
    lineage: store.view(lineageOf),
    id,
    from,
    method: path === undefined ? 'dump' : 'files',
  });
  yield { snapshot };
  const defaultNode = repository.placement === undefined ? store.view((tx) => jobNode(tx, deps.nodeId)) : undefined;
  const task = idleTask(repository, EXPORT_MS);
  const job = { name: 'swarmctl-export', task, nodeId: nodeId || (defaultNode?.id ?? ''), usesRunning: true };
  const parts = new Handoff<Uint8Array>();
  const send = async (started: Task): Promise<void> => {
    const mark = newId(random);
    const read: ReadOutput = (args, droppedBytes = 0) =>
      untilMark(outputOf(tunnels, started, ['offer', mark, ...args], signal), mark, droppedBytes);
    const content = path === undefined ? read(['fetch', snapshot.id, snapshot.path]) : readPath(snapshot, path, read);
    for await (const data of content) if (!(await parts.put(data))) return;
  };
  const reading = withLeaderJob(deps, job, send, signal);
  void reading.catch(() => undefined).then(() => parts.close());
  try {
    for await (const data of parts) yield { data };
  } finally {
    await reading;
  }
}

/**
 * Yields the output of a command of scripts/swarm.sh. A command that succeeds prints an end mark, which is a random
 * text from the caller, and keeps running, and the caller stops reading at that mark. So if the command ends, it has
 * failed, and this function throws.
 */
async function* outputOf(
  tunnels: TunnelOpener,
  task: Task,
  args: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, never> {
  if (taskState(task) !== TaskState.RUNNING)
    throw refusal(`restic's task does not start: ${oneLine(whyNotComplete(task))}`);
  const value = { command: [...swarmProgram(), ...args], takesInput: true };
  using tunnel = await openTask(tunnels, task.id, { case: 'exec', value }, signal);
  let errors = '';
  let exitCode: number | undefined;
  for await (const part of tunnel.output) {
    if (part.case === 'errorData') errors = (errors + Buffer.from(part.value).toString()).slice(-ERROR_CHARACTERS_MAX);
    if (part.case === 'exitCode') exitCode = part.value;
    if (part.case === 'data') yield part.value;
  }
  throw refusal(`the export is incomplete: ${swarmFailure(exitCode, errors, SECRET_FILE)}`);
}
