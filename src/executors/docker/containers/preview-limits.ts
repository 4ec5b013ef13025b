import { readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { containerSpec } from '../../../agent/exec/index.js';
import type { Task } from '../../../api/index.js';
import { errorText, refusal } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { findFreezer } from '../../../platform/system/freezer.js';
import { unlessMissing } from '../../../platform/project-folders/open-folder.js';
import { containerPath, type Engine } from '../engine/engine.js';

/** The highest value: the kernel kills these processes first, however small they are. Source: proc(5). */
const OOM_SCORE_ADJ = 1000;

/** Other containers have 1024. The weight counts only while the processors are busy. */
const CPU_SHARES = 16;

/** Processes and threads of one container: enough for a database or a JVM. */
const PIDS_MAX = 1024;

/** The settings with which a preview's container yields to the others on its node. They replace those of its spec. */
export function previewLimits(task: Task) {
  const ownLimit = Number(containerSpec(task).pidsLimit);
  return {
    OomScoreAdj: OOM_SCORE_ADJ,
    CpuShares: CPU_SHARES,
    PidsLimit: ownLimit > 0 ? Math.min(ownLimit, PIDS_MAX) : PIDS_MAX,
  };
}

/** Limits a preview's container that an earlier release has started, without a restart. A failure is only logged. */
export async function limitRunningPreview(
  task: Task,
  container: ContainerInspect | undefined,
  engine: Engine,
  signal: AbortSignal,
): Promise<void> {
  if (container?.State.Status !== 'running' || container.HostConfig?.CpuShares === CPU_SHARES) return;
  const { CpuShares, PidsLimit } = previewLimits(task);
  try {
    const path = `${containerPath(container.Id)}/update`;
    await engine.call({ method: 'POST', path, body: { CpuShares, PidsLimit } }, signal);
    await raiseOomScores(container);
  } catch (error) {
    signal.throwIfAborted();
    engine.log.warn(
      { 'task.id': task.id, error: errorText(error) },
      'cannot limit the running container of a preview; its replacement will be limited',
    );
  }
}

/** The engine cannot change the score of a container. New processes inherit it from their parents. */
async function raiseOomScores({ Id, State }: ContainerInspect): Promise<void> {
  const freezer = await findFreezer(Id, State.Pid);
  if (freezer === undefined) throw refusal("the node's swarmd does not see the processes of its engine");
  const pids = await readFile(`${dirname(freezer)}/cgroup.procs`, 'utf8');
  for (const pid of pids.split('\n').filter(Boolean)) {
    await writeFile(`/proc/${pid}/oom_score_adj`, String(OOM_SCORE_ADJ), { flag: 'r+' }).catch(unlessMissing);
  }
}
