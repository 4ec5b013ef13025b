import { setTimeout as delay } from 'node:timers/promises';

import type { Random } from '../../../src/base/index.js';
import {
  byKey,
  checkByKey,
  minimalViolation,
  printHistory,
  VERSIONED_OBJECT,
  type Verdict,
} from '../../scenarios/linearizability/index.js';
import { waitFor } from '../lab/wait.js';
import { describeFault, inflict, randomFault, type Fault } from './faults.js';
import type { ManagerCluster } from './manager-cluster.js';
import { listObjects, Workload, type ObjectHistory } from './workload.js';

/** How long the clients run before the fault. */
const BEFORE_MS = 700;
/** How long the clients run after the fault, at least. */
const AFTER_MS = 700;
/** The clients continue until they have this many answers: on a busy machine that takes longer. */
const ANSWERS_MIN = 60;
/** Time limit for writes to succeed again. A Docker swarm may take this long to elect a leader. */
const PROGRESS_MS = 90_000;

/** Size of each object, in bytes. Many of them fill the space that a log has preallocated on disk. */
const LARGE_BYTES = 350_000;
/** Number of operations with unknown results that are printed with a violation. */
const UNKNOWN_SHOWN = 4;

/** A fault while clients are running. */
export interface Episode {
  readonly fault: Fault;
  readonly durationMs: number;
}

export interface EpisodeReport {
  readonly episode: string;
  readonly answered: number;
  readonly operations: number;
  /** Time from the end of the fault until every manager acknowledged a write. */
  readonly progressMs: number;
  /** Whether a Docker manager was the leader at some time. */
  readonly hadStockLeader: boolean;
  /** Keys for which the linearizability check gave up. */
  readonly undecided: readonly string[];
  /** Violations of linearizability, each with the shortest history that shows it. */
  readonly violations: readonly string[];
  /** Set if this machine cannot cause the fault as requested. */
  readonly note?: string;
}

export function randomEpisode(random: Random, managers: number, onlyFault?: string): Episode {
  return { fault: randomFault(random, managers, onlyFault), durationMs: 500 + Math.floor(random.float() * 6_000) };
}

export function describeEpisode({ fault, durationMs }: Episode): string {
  return `${describeFault(fault)} for ${durationMs} ms`;
}

/** Runs an episode. The cluster is healthy before and after it. Then it checks the clients' operations. */
export async function runEpisode(
  cluster: ManagerCluster,
  episode: Episode,
  options: { readonly prefix: string; readonly seed: number },
): Promise<EpisodeReport> {
  const workload = new Workload(
    {
      ...options,
      keys: 6,
      clientsPerManager: 2,
      // Large objects are needed to use up preallocated log space within the episode.
      ownBytes: episode.fault.kind === 'full-disk' ? LARGE_BYTES : 0,
    },
    cluster.managers.map(({ engine }) => engine),
  );
  const leader = await cluster.leader();
  const earlierTerms = cluster.stockTerms();
  workload.start();
  let note: string | undefined;
  let progressMs = 0;
  try {
    await delay(BEFORE_MS);
    note = await inflict(episode.fault, cluster);
    await delay(episode.durationMs);
    await cluster.heal();
    const healedMs = Date.now();
    await progress(cluster, options.prefix);
    progressMs = Date.now() - healedMs;
    await delay(AFTER_MS);
    await waitFor('enough answers', () => workload.counts.answered >= ANSWERS_MIN);
  } finally {
    await workload.stop();
  }
  await cluster.agreed();
  await workload.readAll();
  await checkLists(cluster, workload, options.prefix);
  const hadStockLeader = leader?.kind === 'stock' || cluster.stockTerms().some((term) => !earlierTerms.includes(term));
  const { answered, all } = workload.counts;
  return {
    episode: describeEpisode(episode),
    answered,
    operations: all,
    progressMs,
    hadStockLeader,
    ...judge(workload.history),
    ...(note === undefined ? {} : { note }),
  };
}

/** Waits until every manager acknowledges a write. */
async function progress({ managers }: ManagerCluster, prefix: string): Promise<void> {
  for (const [at, { name, engine }] of managers.entries()) {
    let attempt = 0;
    await waitFor(
      `a write through ${name}`,
      async () => {
        const body = { Name: `${prefix}-progress-${at}-${attempt++}`, Data: 'eA==' };
        await engine.json('POST', '/configs/create', { body, timeoutMs: 5_000 });
        return true;
      },
      { timeoutMs: PROGRESS_MS },
    );
  }
}

/** Checks that all managers return the same list with all acknowledged objects. */
async function checkLists(cluster: ManagerCluster, workload: Workload, prefix: string): Promise<void> {
  await waitFor('all managers to list the same', async () => {
    const lists = await Promise.all(cluster.managers.map(({ engine }) => listObjects(engine, prefix)));
    const texts = lists.map((list) => JSON.stringify([...list]));
    if (new Set(texts).size > 1) throw new Error(`they list ${lists.map(({ size }) => size).join(', ')} objects`);
    const lost = [...workload.acknowledged].filter(([name, value]) => lists[0]?.get(name)?.split('@')[0] !== value);
    if (lost.length > 0) throw new Error(`acknowledged, and not there: ${lost.map(([name]) => name).join(', ')}`);
    return true;
  });
}

function judge(history: ObjectHistory): Pick<EpisodeReport, 'undecided' | 'violations'> {
  const verdicts = checkByKey(VERSIONED_OBJECT, history);
  const keysThatAre = (wanted: Verdict): readonly string[] =>
    verdicts.filter(({ verdict }) => verdict === wanted).map(({ key }) => key);
  const operations = byKey(history);
  return {
    undecided: keysThatAre('undecided'),
    violations: keysThatAre('violated').map((key) => {
      const shown = minimalViolation(VERSIONED_OBJECT, operations.get(key) ?? []);
      return `the history of ${key} is not linearizable:\n${printViolation(shown)}`;
    }),
  };
}

/** Omits all operations with unknown results except the last ones. They cannot explain the violation anyway. */
function printViolation(operations: ObjectHistory): string {
  const unknown = operations.filter(({ output }) => output === undefined);
  const hidden = new Set(unknown.slice(0, -UNKNOWN_SHOWN));
  const text = printHistory(operations.filter((operation) => !hidden.has(operation)));
  return hidden.size === 0 ? text : `${text}\nand ${hidden.size} earlier ones of unknown outcome`;
}
