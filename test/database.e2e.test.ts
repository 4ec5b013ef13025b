import { writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { randomInt } from '../src/base/index.js';
import { SeededRandom } from '../src/sim/index.js';
import { Site } from './support/database/site.js';
import { STEPS, type StepName } from './support/database/steps.js';
import { RowWriter } from './support/database/writer.js';
import { useLab } from './support/lab.js';
import { MACHINES } from './support/machines.js';
import { requires } from './support/requirements.js';
import { startResticServer } from './support/restic-image.js';

const LONG = { timeout: 480_000 };

/** With `DATA_SEEDS=7,8`, each seed takes all steps in an order of its own. */
const SEEDS = process.env['DATA_SEEDS']?.split(',').map(Number);

const SHORT_RUN: readonly StepName[] = [
  "scales to 0, and prunes at the engine's socket",
  'renames the service',
  "scales to 0, and prunes at the swarm's socket",
  'interrupts a move',
  'loses the power of its node',
];

requires({ ...MACHINES, newestClients: true, postgres: true, restic: true })(
  'PostgreSQL that takes rows all the time',
  () => {
    describe.each(SEEDS ?? [1])('keeps every acknowledged row (seed %i)', (seed) => {
      const lab = useLab();
      const random = new SeededRandom(seed);
      let site: Site;
      let writer: RowWriter;

      beforeAll(async () => {
        site = await Site.start(lab);
        await site.command(await site.deployment());
        writer = new RowWriter(() => ({ address: site.manager.namespace.address, port: site.project.port }));
        await writer.writesAgain();
      }, LONG.timeout);

      afterAll(() => writer?.[Symbol.asyncDispose]());

      it.each(SEEDS === undefined ? SHORT_RUN : shuffledSteps(random))('when the user %s', LONG, async (name) => {
        await STEPS[name]({ site, writer, random });
        await writer.writesAgain();
        expect(await writer.missing()).toEqual([]);
        expect(overlapsIn(await writer.query("SELECT pg_read_file('/var/lib/postgresql/data/journal')"))).toEqual([]);
      });

      it('of its last backup when its node is destroyed', LONG, async () => {
        using repository = await startResticServer(site.network.address);
        await writeFile(`${site.directory}/restic.env`, `RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD=p\n`);
        const { project } = site;
        const [home, other] = await site.homeAndOther();
        await site.command(`data assign dumps --node ${home.name} --yes`);
        project.job = 'dump';
        await site.command(await site.deployment());
        const rows = [...writer.acknowledged];
        await site.command(`service run ${project.stack}_dump`);
        await site.command('data backup dumps');
        expect(await writer.missing()).toEqual([]);
        await writer[Symbol.asyncDispose]();

        await home.cutPower();
        await site.command(`node rm --force ${home.name}`);
        await site.command(`data restore dumps --as dumps2 --node ${other.name}`);
        Object.assign(project, { job: 'load', volumes: { pg: 'pg2', dumps: 'dumps2' } });
        await site.command(await site.deployment('--prune'));
        expect(rows.length).toBeGreaterThan(0);
        expect(await writer.missing(rows)).toEqual([]);
        process.stdout.write(`seed ${seed}: ${writer.acknowledged.length} rows kept, ${rows.length} restored\n`);
      });
    });
  },
);

function shuffledSteps(random: SeededRandom): readonly StepName[] {
  const left = Object.keys(STEPS) as StepName[];
  return Array.from({ length: left.length }, () => left.splice(randomInt(random, left.length), 1)).flat();
}

/** The servers that ended after another had begun. One that lost its power notes no end. */
function overlapsIn(journal: string): readonly string[] {
  const lines = journal.trim().split('\n');
  return lines.filter((line, at) => line.startsWith('ended') && lines[at - 1] !== line.replace('ended', 'began'));
}
