import { writeFile } from 'node:fs/promises';

import { chromium, devices } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';

import { ACCOUNTS, BUSY_PROJECT, DATABASES, SQLITE_IMAGE } from '../../support/database/busy-project.js';
import { Site } from '../../support/database/site.js';
import { words } from '../../support/engines/docker-cli.js';
import { importDatabase, importRecipe } from '../../support/images/database-images.js';
import { MACHINES } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { waitFor } from '../../support/lab/wait.js';
import { startReceiver } from '../../support/monitoring/receiver.js';
import { serveDashboard } from '../../support/monitoring/served-dashboard.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';

/** How often the server with the data loses its power. Each time takes about three minutes. */
const FAILOVERS = Number(process.env['FAILOVERS'] ?? 2);

/** On a busy machine pauses are longer, and their budget then delays the next round by minutes. */
const ROUNDS_MS = 660_000;

const LONG = { timeout: ROUNDS_MS + 300_000 };

type Database = (typeof DATABASES)[number];

interface Listed {
  readonly hostname: string;
  readonly standby: { readonly hostname?: string; readonly at?: string };
}

requires({ ...MACHINES, newestClients: true, postgres: true, dumps: true, sqlite: true, browser: true, restic: true })(
  'a project with PostgreSQL, MariaDB, SQLite and uploads, and without labels or backups',
  () => {
    const lab = useLab();
    let site: Site;
    /** The node that has lost its power last, and the rows that each database had there. */
    let lost = { node: '', rows: new Array<number>() };

    async function succeed(args: readonly string[]): Promise<string> {
      const { code, text } = await site.swarmctl(args).end();
      expect(code, text).toBe(0);
      return text.trim();
    }

    const execIn = ({ name }: Database, script: string) => [...words(`stack exec -T shop ${name} sh -c`), script];
    const query = (database: Database, text: string) => execIn(database, `${database.client} <<'END'\n${text}\nEND`);
    const sql = (database: Database, text: string) => succeed(query(database, text));
    const rowsBefore = async (database: Database, ms: number) =>
      Number(await sql(database, `select count(*) from uploads where ms < ${ms};`));
    const volumes = async () => JSON.parse(await succeed(words('data ls --json'))) as readonly Listed[];
    const homes = async () => [...new Set((await volumes()).map(({ hostname }) => hostname))];

    async function untilWriting(): Promise<void> {
      const isNew = `select count(*) from uploads where ms > ${Date.now()};`;
      for (const database of DATABASES) {
        await site.until(`new rows in ${database.name}`, async () => {
          await site.pass(300);
          return Number((await site.swarmctl(query(database, isNew)).end()).text) > 0;
        });
      }
    }

    async function untilRounds(count: number): Promise<void> {
      const times = new Set<string>();
      const hasAll = async (): Promise<boolean> => {
        await site.pass(5_000);
        const [at, ...others] = new Set((await volumes()).map(({ standby }) => standby.at));
        if (at !== undefined && others.length === 0) times.add(at);
        return times.size >= count;
      };
      await waitFor(`${count} rounds`, hasAll, { timeoutMs: ROUNDS_MS });
    }

    /** The database passes its own check, its accounts add up, and each row has its upload. */
    async function expectSound(database: Database): Promise<void> {
      const [check, answer] = database.check;
      expect(await sql(database, check)).toMatch(answer);
      const totals = await sql(database, 'select sum(cents), count(*) from accounts;');
      expect(totals.split(/\W/)).toEqual(['0', `${ACCOUNTS}`]);
      const wrong = `n=0; while [ $((n += 1)) -le ${await rowsBefore(database, Date.now())} ]; do
        read text </srv/${database.name}-$n; [ "$text" = "upload $n" ] || echo $n; done`;
      expect(await succeed(execIn(database, wrong))).toBe('');
    }

    /** Returns the time that the page has stated. */
    async function pressButton(hostname = ''): Promise<number> {
      await using browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
      const page = await browser.newPage(devices['Pixel 5']);
      await page.goto(await serveDashboard(lab, site.controlSocket));
      await page.getByRole('button', { name: `Continue shop on ${hostname}` }).tap();
      const step = await page.getByText(`shop_pg on ${hostname} gets its standby copy`).innerText();
      expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true);
      await page.locator('dialog button.main[aria-disabled=false]').tap();
      await page.locator('dialog').waitFor({ state: 'hidden' });
      return Date.parse(/of (.* UTC)/.exec(step)?.[1] ?? '');
    }

    /** Returns the time that the command has stated. */
    async function paste(command = ''): Promise<number> {
      const said = await succeed([...words(command), '--yes']);
      return Date.parse(/shop_pg is restored on \w+, as of (\S+)/.exec(said)?.[1] ?? '');
    }

    beforeAll(async () => {
      site = await Site.start(lab, () => 0);
      await site.writer[Symbol.asyncDispose]();
      await importDatabase('mariadb:11', lab.makeDirectory(), site.engines);
      await importRecipe('sqlite', SQLITE_IMAGE, lab.makeDirectory(), site.engines);
      const plan = await succeed(words(`stack deploy shop --yes --file ${await site.save(BUSY_PROJECT)}`));
      expect(plan).toMatch(/shop_pg, shop_uploads: a standby copy will be kept on/);
      await untilWriting();
    }, LONG.timeout);

    afterAll(() => site?.[Symbol.asyncDispose]());

    it('is drained to its standby and back, with every row and nothing to prune', LONG, async () => {
      await untilRounds(1);
      for (let drains = 0; drains < 2; drains++) {
        const { hostname: home, standby } = (await volumes())[0] as Listed;
        const beganMs = Date.now();
        const before = await Promise.all(DATABASES.map((database) => rowsBefore(database, beganMs)));
        const said = await succeed(words(`node drain ${home} --move-data --yes`));
        expect(said).toContain(`swarmctl node activate ${home}`);
        expect(said.match(/moved to/g), said).toHaveLength(1);
        await succeed(words(`node activate ${home}`));
        await untilWriting();
        for (const [at, database] of DATABASES.entries()) {
          expect(await rowsBefore(database, beganMs)).toBeGreaterThanOrEqual(before[at] ?? Infinity);
          await expectSound(database);
        }
        for (const one of await volumes())
          expect(one).toMatchObject({ hostname: standby.hostname, standby: { hostname: home } });
        expect(await succeed(words('data ls'))).not.toMatch(/outdated|swarmkit-/);
      }
    });

    it.each(Array.from({ length: FAILOVERS }, (_, at) => at + 1))(
      "is served again by the alert's command or the dashboard's button, after its server has lost its power (%i)",
      LONG,
      async (number) => {
        const { host, received } = await startReceiver(() => 200, site.network.address);
        await writeFile(`${site.directory}/hook`, `http://${host}/hook`);
        await succeed(words(`alert add ops --url-file ${site.directory}/hook`));
        // After a failover the first round fills a new standby, and the second brings only changes.
        await untilRounds(1 + (number % 2));
        const { hostname: home, standby } = (await volumes())[0] as Listed;
        const stored = await Promise.all(DATABASES.map((database) => sql(database, 'select ms from uploads;')));
        const storedMs = stored.map((text) => text.split('\n').map(Number));
        await site.cutPower(home);
        lost = { node: home, rows: storedMs.map(({ length }) => length) };

        const alert = () => received.find(({ body }) => body.includes(`node ${home} is down`))?.body;
        await site.until('the alert', () => alert() !== undefined);
        const remedy = new RegExp(
          `${standby.hostname} has the data of shop as of .*?swarmctl (data restore --stack shop)`,
        );
        expect(alert()).toMatch(remedy);
        const beganMs = Date.now();
        const statedMs = await (number % 2 === 1
          ? paste(remedy.exec(alert() ?? '')?.[1])
          : pressButton(standby.hostname));
        await untilWriting();
        process.stdout.write(`failover ${number}: all three write again after ${Date.now() - beganMs} ms\n`);
        await site.boot(home);

        expect(statedMs).toBeGreaterThanOrEqual(Date.parse(standby.at ?? '') - 1_000);
        for (const [at, database] of DATABASES.entries()) {
          // A row was acknowledged before the next one began.
          const acknowledged = (storedMs[at] ?? []).filter((ms) => ms < statedMs).length - 1;
          expect(await rowsBefore(database, statedMs)).toBeGreaterThanOrEqual(acknowledged);
          await expectSound(database);
        }
      },
    );

    it('goes back to the newer files of the server when that has returned', LONG, async () => {
      await site.until('the node', async () => !/down|unknown/i.test(await succeed(words('node ls'))));
      const undoneMs = Date.now();
      await succeed(words('data restore --stack shop --undo --yes'));
      await untilWriting();
      expect(await homes()).toEqual([lost.node]);
      for (const [at, database] of DATABASES.entries())
        expect(await rowsBefore(database, undoneMs)).toBeGreaterThanOrEqual(lost.rows[at] ?? Infinity);
    });
  },
);
