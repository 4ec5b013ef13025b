import { taskState, TaskState, type ExportDumpRequest, type Task } from '../../../api/index.js';
import { Handoff, oneLine, refusal } from '../../../base/index.js';
import { openTask, type TunnelOpener } from '../../../rpc/index.js';
import { whyNotComplete } from '../../jobs/model/single-run.js';
import { chooseSnapshot, lineageOf, SECRET_FILE, type Snapshot } from '../model/index.js';
import { swarmFailure, swarmProgram } from '../model/swarm-series.js';
import { withLeaderJob } from './leader-job.js';
import { ERROR_CHARACTERS_MAX, idleTask, sessionNode } from './repository-session.js';
import { listSnapshots, type RestoreDeps } from './restore-jobs.js';
import { sourceOf } from './restore-sources.js';

/** As long as a backup may take by default. The task then ends by itself, also if its leader was lost. */
const EXPORT_MS = 12 * 3_600_000;

/** Yields the chosen snapshot, and then its dump, no faster than the caller reads. */
export async function* exportDump(
  { volume, nodeId, repository: given, snapshot: id, from }: ExportDumpRequest,
  deps: RestoreDeps,
  signal: AbortSignal,
): AsyncGenerator<{ readonly snapshot: Snapshot } | { readonly data: Uint8Array }, void, undefined> {
  const { store, tunnels } = deps;
  const { repository, settings: series } = store.view((tx) => sourceOf(tx, volume, given));
  const all = await listSnapshots(repository, nodeId, deps, signal);
  const { snapshot } = chooseSnapshot(all, {
    volume,
    series,
    lineage: store.view(lineageOf),
    id,
    from,
    method: 'dump',
  });
  yield { snapshot };
  const usual = repository.placement === undefined ? store.view((tx) => sessionNode(tx, deps.nodeId)) : undefined;
  const task = idleTask(repository, EXPORT_MS);
  const job = { name: 'swarmctl-export', task, nodeId: nodeId || (usual?.id ?? ''), usesRunning: true };
  const parts = new Handoff<Uint8Array>();
  const reading = withLeaderJob(deps, job, (started) => read(tunnels, started, snapshot, parts, signal), signal);
  void reading.catch(() => undefined).then(() => parts.close());
  try {
    for await (const data of parts) yield { data };
  } finally {
    await reading;
  }
}

async function read(
  tunnels: TunnelOpener,
  task: Task,
  { id, path, bytes }: Snapshot,
  parts: Handoff<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  if (taskState(task) !== TaskState.RUNNING)
    throw refusal(`restic's task does not start: ${oneLine(whyNotComplete(task))}`);
  const value = { command: [...swarmProgram(), 'offer', id, path], takesInput: true };
  using tunnel = await openTask(tunnels, task.id, { case: 'exec', value }, signal);
  let [sentBytes, errors] = [0, ''];
  let exitCode: number | undefined;
  for await (const part of tunnel.output) {
    if (part.case === 'errorData') errors = (errors + Buffer.from(part.value).toString()).slice(-ERROR_CHARACTERS_MAX);
    if (part.case === 'exitCode') exitCode = part.value;
    if (part.case !== 'data') continue;
    sentBytes += part.value.length;
    if (sentBytes > bytes)
      throw refusal(`the dump is longer than the ${bytes} bytes that its snapshot states: read it with restic dump`);
    if (!(await parts.put(Buffer.from(part.value))) || sentBytes === bytes) return;
  }
  throw refusal(
    `only ${sentBytes} of the dump's ${bytes} bytes were read: ${swarmFailure(exitCode, errors, SECRET_FILE)}`,
  );
}
