import { beforeAll, describe, expect, it } from 'vitest';

import { SeededRandom } from '../../../src/sim/index.js';
import { describeEpisode, randomEpisode, runEpisode, type Episode } from '../../support/chaos/episode.js';
import { ManagerCluster } from '../../support/chaos/manager-cluster.js';
import { chaosSettings, type ChaosSettings } from '../../support/chaos/settings.js';
import { runningTask, startSteadyTask, type SteadyTask } from '../../support/chaos/undisturbed.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

const SEED = 1;
/** Episodes of an ordinary test run: short, and always the same. */
const ONE_MANAGER: readonly Episode[] = [
  { fault: { kind: 'kill', target: 'leader' }, durationMs: 300 },
  { fault: { kind: 'stop', target: 'leader' }, durationMs: 2_000 },
  { fault: { kind: 'slow-disk', target: 'leader' }, durationMs: 2_500 },
  { fault: { kind: 'full-disk', target: 'leader' }, durationMs: 1_500 },
];

/** As short as possible. A quorum survives all of these faults. */
const THREE_MANAGERS: readonly Episode[] = [
  { fault: { kind: 'kill', target: 'leader' }, durationMs: 3_000 },
  { fault: { kind: 'isolate', target: 'leader' }, durationMs: 3_500 },
  { fault: { kind: 'mute', target: 'leader' }, durationMs: 3_000 },
  { fault: { kind: 'stop', target: 'leader' }, durationMs: 3_000 },
  { fault: { kind: 'bridge' }, durationMs: 2_500 },
  { fault: { kind: 'loss' }, durationMs: 3_000 },
  { fault: { kind: 'slow-disk', target: 'follower' }, durationMs: 2_000 },
  { fault: { kind: 'kill-all' }, durationMs: 500 },
];

const settings = chaosSettings();
const needs = { root: true, netns: true };

if (settings === undefined) {
  requires(needs)('one manager under faults', () => {
    describe('in short episodes', () => shortEpisodes({ managers: 1, stock: 0 }, ONE_MANAGER));
  });
  requires(needs)('three managers under faults', () => {
    shortEpisodes({ managers: 3, stock: 0 }, THREE_MANAGERS);
  });
} else {
  requires({ ...needs, ...(settings.stock > 0 ? { dockerd: true } : {}) })('a long run', () => longRun(settings));
}

function shortEpisodes(
  counts: { readonly managers: number; readonly stock: number },
  episodes: readonly Episode[],
): void {
  const { at, expectUndisturbed } = useCluster(counts);
  it.each(episodes.map((episode, number) => ({ name: describeEpisode(episode), episode, number })))(
    'no acknowledged write is lost, and all answers are consistent: $name',
    async ({ episode, number }) => {
      const report = await runEpisode(at(), episode, { prefix: `e${number}`, seed: SEED + number });
      process.stderr.write(`chaos: ${JSON.stringify(report)}\n`);
      expect(report.violations.join('\n')).toBe('');
      expect(report.undecided).toEqual([]);
      expect(report.answered).toBeGreaterThan(50);
      await expectUndisturbed();
    },
  );
}

function longRun({ minutes, seed, managers, stock, fault }: ChaosSettings): void {
  const { at, expectUndisturbed } = useCluster({ managers, stock });
  const run = async (): Promise<void> => {
    const random = new SeededRandom(seed);
    let violated = 0;
    const endMs = Date.now() + minutes * 60_000;
    for (let number = 1; number === 1 || Date.now() < endMs; number++) {
      const episode = randomEpisode(random, managers, fault);
      process.stderr.write(`chaos: seed ${seed}, episode ${number}: ${describeEpisode(episode)}\n`);
      const report = await runEpisode(at(), episode, { prefix: `e${number}`, seed: seed + number });
      const { violations, ...rest } = report;
      process.stderr.write(`chaos: ${JSON.stringify(rest)}\n${violations.map((text) => `${text}\n`).join('')}`);
      violated += violations.length;
      // At the start of its term, a Docker leader may return outdated state. This is known, and affects calls through
      // any manager.
      if (!report.hadStockLeader) expect(violations).toEqual([]);
      await expectUndisturbed();
      // The objects of an hour would fill disks and memory.
      await at().forget(`e${number}-`);
    }
    process.stderr.write(`chaos: ${violated} histories are not linearizable\n`);
  };
  it(`loses nothing and answers as one for ${minutes} minutes (seed ${seed})`, run, minutes * 60_000 + 600_000);
}

function useCluster(counts: { readonly managers: number; readonly stock: number }): {
  readonly at: () => ManagerCluster;
  readonly expectUndisturbed: () => Promise<void>;
} {
  const lab = useLab();
  let cluster: ManagerCluster;
  let task: SteadyTask;
  beforeAll(async () => {
    cluster = await ManagerCluster.start(lab, counts);
    task = await startSteadyTask(cluster);
  });
  const expectUndisturbed = async (): Promise<void> => {
    const engine = cluster.managers[0]?.engine;
    const now = await waitFor('the steady task to be there', () => engine && runningTask(engine));
    expect(now, 'the task of a worker that no fault touched').toEqual(task);
  };
  return { at: () => cluster, expectUndisturbed };
}
