import { writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';

import { SeededRandom } from '../../../src/sim/index.js';
import { handOf, MOVES } from '../../scenarios/careless/catalogue.js';
import { composeFile, firstProject, IMAGE, mount, PASSWORD, type Keys } from '../../scenarios/careless/project.js';
import { otherNode } from '../../scenarios/careless/steps.js';
import { CarelessUser } from '../../scenarios/careless/user.js';
import { Site } from '../../support/database/site.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { requires } from '../../support/runner/requirements.js';
import { startResticServer } from '../../support/images/restic-image.js';

const LONG = { timeout: 480_000 };

/** With `DATA_SEEDS=7,8`, each seed makes its hand of moves, one after the other in the same swarm. */
const SEEDS = process.env['DATA_SEEDS']?.split(',').map(Number);

/** Without seeds: these, or those of `DATA_MOVES`, which separates them by semicolons. */
const SHORT_RUN = process.env['DATA_MOVES']?.split(';') ?? [
  'scales to 2 and back with docker',
  'mistypes the image with docker',
  'scales to 0, and prunes',
  'is disturbed in a move',
  'loses the power of the host',
];

/** Never within a test. */
const SCHEDULE = '0 0 29 2 *';

requires({ ...MACHINES, newestClients: true, postgres: true, restic: true })(
  'PostgreSQL with a careless user keeps every acknowledged row',
  () => {
    const lab = useLab();
    const notes: string[] = [];
    const project = { ...firstProject(false), isOnEveryNode: true };
    let site: Site;
    let user: CarelessUser;

    beforeAll(async () => {
      site = await Site.start(lab, () => (user?.project ?? project).port);
      const note = (line: string): void => void notes.push(`${new Date().toISOString().slice(11, 21)} ${line}\n`);
      user = new CarelessUser(site, project, new SeededRandom(1), { lingerMs: [3_000], troubles: [], note });
      await user.begin();
    }, LONG.timeout);

    beforeEach(({ onTestFinished, task }) => {
      notes.length = 0;
      onTestFinished(() => {
        if (task.result?.state === 'fail' || process.env['DATA_TRACE'] === '1') process.stderr.write(notes.join(''));
      });
    });

    afterAll(() => site?.[Symbol.asyncDispose]());

    it('while its volume moves, and takes rows during the copy', LONG, async () => {
      const target = otherNode(user);
      const moveUnderWrites = async (isInterrupted: boolean) => {
        await using _ = await site.slowDown(user.home);
        const expectNoOutage = await site.watchServer();
        const command = user.start(`data move ${user.volume} --to ${target} --timeout 4m`);
        await site.until('progress', () => /^copying .* of .*\/s, \S+ left/m.test(command.text));
        await site.writer.writesAgain();
        if (isInterrupted) {
          await command.interrupt(true);
          await site.until('the clean-up', () => site.isAtRest(user.project));
        }
        await expectNoOutage();
        return command;
      };
      await moveUnderWrites(true);
      const outcome = await (await moveUnderWrites(false)).end();
      expect(outcome).toMatchObject({ code: 0, text: expect.stringMatching(/the outage lasted \S+s\s*$/) });
      await site.writer.writesAgain();
      expect(user.home).toBe(target);
      expect(await site.writer.missing([...site.writer.acknowledged])).toEqual([]);
      notes.push(`${outcome.text}\n${site.writer.acknowledged.length} rows kept\n`);
    });

    it.each(SEEDS === undefined ? SHORT_RUN : [])('when the user %s', LONG, async (name) => {
      const moves = MOVES.filter((move) => move.name === name);
      expect(moves).toHaveLength(1);
      await user.live(moves);
    });

    it.each(SEEDS ?? [])('in seed %i', LONG, async (seed) => {
      const moves = handOf(seed, (deck) => new SeededRandom(deck));
      user.random = new SeededRandom(seed);
      await user.live(moves);
      const names = moves.map(({ name }) => name).join('; ');
      process.stdout.write(`seed ${seed}: ${site.writer.acknowledged.length} rows kept: ${names}\n`);
    });

    it('of its last backup when its node is destroyed', LONG, async () => {
      using repository = await startResticServer(site.network.address);
      await writeFile(`${site.directory}/restic.env`, `RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD=p\n`);
      const [{ home, volume }, other, { stack, service }] = [user, otherNode(user), user.project];
      await user.succeed(`data assign dumps --node ${home}`);
      await deployWith(
        'dump',
        {
          command: 'pg_dump --format custom --compress 0 --file /dumps/all',
          deploy: { replicas: 0, labels: { 'com.swarmkit.cron': SCHEDULE } },
        },
        { name: 'dumps', labels: { 'com.swarmkit.backup': SCHEDULE } },
      );
      const rows = site.writer.acknowledged.filter((row) => row.volume === volume);
      await user.succeed(`service run ${stack}_dump --timeout 4m`);
      await user.succeed('data backup dumps --timeout 4m');
      await site.checkRows(user.project);
      await site.writer[Symbol.asyncDispose]();

      await site.cutPower(home);
      await user.succeed(`node rm --force ${home}`);
      await user.succeed(`data restore dumps --as dumps2 --node ${other} --timeout 4m`);
      user.project = { ...user.project, volumeSuffix: '-restored' };
      await deployWith(
        'load',
        {
          command: 'pg_restore --dbname postgres --single-transaction /dumps/all',
          depends_on: { [service]: { condition: 'service_healthy' } },
          deploy: { mode: 'replicated-job' },
        },
        { name: 'dumps2' },
      );
      expect(rows.length).toBeGreaterThan(0);
      expect(await site.writer.missing(rows)).toEqual([]);
    });

    /** Deploys the project with a job that is a client of the database, and has a volume for dumps. */
    async function deployWith(name: string, job: Keys, dumps: Keys): Promise<void> {
      const { stack, service } = user.project;
      const { services, volumes } = composeFile(user.project);
      const environment = { PGHOST: service, PGUSER: 'postgres', PGPASSWORD: PASSWORD };
      const client = { image: IMAGE, user: 'root', environment, volumes: [mount('dumps', '/dumps')], ...job };
      const path = await site.save({ services: { ...services, [name]: client }, volumes: { ...volumes, dumps } });
      await user.succeed(`stack deploy ${stack} --file ${path} --prune --timeout 4m`);
    }
  },
);
