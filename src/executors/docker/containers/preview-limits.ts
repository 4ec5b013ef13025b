import { containerSpec } from '../../../agent/exec/index.js';
import type { Task } from '../../../api/index.js';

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
