import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { SqliteHistoryFile } from '../../../src/platform/storage/history-file.js';
import { operated } from '../harness/operated-swarm.js';
import { checkoutOf, CRASHING_TAG } from './project.js';
import { ComposeSwarm } from './swarm.js';

type Entry = Readonly<Record<'kind' | 'stack' | 'tone' | 'what' | 'why', string>>;

async function begin() {
  const directory = mkdtempSync(`${tmpdir()}/history-`);
  const files: SqliteHistoryFile[] = [];
  onTestFinished(async () => {
    for (const file of files) await file.close();
    rmSync(directory, { recursive: true });
  });
  const swarm = new ComposeSwarm(1, undefined, (machine, clock) => {
    const file = new SqliteHistoryFile(`${directory}/${machine}`, clock);
    files.push(file);
    return file;
  });
  await swarm.start();
  await swarm.composeUp('w2');
  /** The entries about the stack, but for its findings and failed tasks. */
  const linesOf = async (stack: string): Promise<readonly string[]> => {
    await swarm.cluster.step(5_000);
    const { out } = await operated(swarm.cluster).run(`cluster history --stack ${stack} --json`);
    const entries = JSON.parse(out) as Entry[];
    const wanted = entries.filter((entry) => entry.stack === stack && !['finding', 'task'].includes(entry.kind));
    return wanted.map(({ tone, what, why }) => `${tone}: ${what}${why && `: ${why}`}`);
  };
  return { swarm, linesOf };
}

it('tells of a takeover, its variables, a move, and the way back to Compose', async () => {
  const { swarm, linesOf } = await begin();
  await swarm.succeed(`stack deploy shop0 --adopt --yes --file ${swarm.checkOut(checkoutOf())}`);
  await swarm.succeed('stack env set shop0 SMTP_KEY=sesame');
  await swarm.succeed('data move app0_pg --to w3');
  await swarm.succeed('stack rm shop0 --to-compose --yes');
  const lines = await linesOf('shop0');
  expect(lines.join()).not.toContain('sesame');
  expect(lines).toMatchInlineSnapshot(`
    [
      "ok: adoption of the Compose project app0 as shop0 succeeded: changes: shop0_db, shop0_web",
      "note: variables update shop0: set SMTP_KEY",
      "ok: volume app0_pg was moved from w2 to w3",
      "ok: volume app0_pg was moved from w3 to w2",
      "note: the stack shop0 was removed",
      "note: shop0 was handed back to Compose",
    ]
  `);
});

it('tells of a failed takeover, also after another one and a restart of the leader', async () => {
  const { swarm, linesOf } = await begin();
  await swarm.run(`stack deploy app0 --adopt --yes --file ${swarm.checkOut(checkoutOf({ tag: CRASHING_TAG }))}`);
  await swarm.succeed(`stack deploy app0 --adopt --yes --file ${swarm.checkOut(checkoutOf())}`);
  const lines = await linesOf('app0');
  expect(lines).toMatchInlineSnapshot(`
    [
      "failed: adoption of the Compose project app0 failed, and went back to Compose: app0_web failed; changes: app0_db, app0_web",
      "note: the stack app0 was removed",
      "ok: adoption of the Compose project app0 succeeded: changes: app0_db, app0_web",
    ]
  `);
  const { manager } = swarm.cluster;
  swarm.cluster.crash(manager, 'process');
  swarm.cluster.start(manager);
  await swarm.cluster.step(10_000);
  expect(await linesOf('app0')).toEqual(lines);
});

it('tells of an expiry as a removal, and not as an update', async () => {
  const { swarm, linesOf } = await begin();
  await swarm.succeed(`stack deploy pr1 --preview 1m --yes --file ${swarm.checkOut(checkoutOf())}`);
  await swarm.cluster.step(120_000);
  expect(await linesOf('pr1')).toMatchInlineSnapshot(`
    [
      "ok: deployment of pr1 succeeded: changes: pr1_db, pr1_web",
      "note: the preview pr1 expired",
      "note: the stack pr1 was removed",
    ]
  `);
});
