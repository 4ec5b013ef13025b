import { writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { DATA_PATH, IMAGE, mount, PASSWORD } from '../../scenarios/careless/project.js';
import { Site } from '../../support/database/site.js';
import { words } from '../../support/engines/docker-cli.js';
import { MACHINES } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { startReceiver } from '../../support/monitoring/receiver.js';
import { requires } from '../../support/runner/requirements.js';

/** How often the server with the data loses its power. Each time takes about four minutes. */
const FAILOVERS = Number(process.env['FAILOVERS'] ?? 1);

const LONG = { timeout: 480_000 };

/** Stores an upload, and then its row, in a transaction that also moves money between two accounts. */
const WEB = `
q() { psql -qAt -v ON_ERROR_STOP=1 -c "$$1"; }
until q 'create table if not exists uploads (n int primary key, at timestamptz default now());
  create table if not exists accounts as select id, 0 as cents from generate_series(0, 99999) id;
  create unique index if not exists ids on accounts (id)'; do sleep 1; done
while sleep 0.1; do
  n=$$(q 'select count(*) + 1 from uploads') || continue
  echo "upload $$n" >/srv/$$n
  q "insert into uploads values ($$n); update accounts set cents = cents + 1 where id = $$n * 7919 % 100000;
    update accounts set cents = cents - 1 where id = $$n * 104729 % 100000"
done`;

const PROJECT = {
  services: {
    db: {
      image: IMAGE,
      command: ['/bin/start'],
      environment: { POSTGRES_PASSWORD: PASSWORD },
      volumes: [mount('pg', DATA_PATH)],
    },
    web: {
      image: IMAGE,
      command: ['sh', '-c', WEB],
      stop_signal: 'SIGKILL',
      environment: { PGHOST: 'db', PGPASSWORD: PASSWORD },
      volumes: [mount('uploads', '/srv')],
    },
  },
  volumes: { pg: {}, uploads: {} },
};

interface Listed {
  readonly hostname: string;
  readonly standby: { readonly hostname?: string; readonly at?: string };
}

requires({ ...MACHINES, newestClients: true, postgres: true, restic: true })(
  'a project with PostgreSQL and uploads, and without labels or backups',
  () => {
    const lab = useLab();
    let site: Site;
    /** The node that has lost its power last, and the rows that it had. */
    let lost = { node: '', rows: 0 };

    async function succeed(args: readonly string[]): Promise<string> {
      const { code, text } = await site.swarmctl(args).end();
      expect(code, text).toBe(0);
      return text;
    }

    const inside = async (service: string, script: string) =>
      (await succeed([...words(`stack exec -T shop ${service} sh -c`), script])).trim();
    const sql = (query: string) => inside('db', `psql -qAt -c "${query}"`);
    const rows = async () => Number(await sql('select count(*) from uploads'));
    const volumes = async () => JSON.parse(await succeed(words('data ls --json'))) as readonly Listed[];

    async function untilWriting(): Promise<void> {
      const count = async () =>
        Number(
          (await site.swarmctl([...words('stack exec -T shop db psql -qAt -c'), 'select count(*) from uploads']).end())
            .text,
        );
      await site.until('the database', async () => (await count()) > 0);
      const before = await count();
      await site.until('more rows', async () => (await count()) > before);
    }

    beforeAll(async () => {
      site = await Site.start(lab, () => 0);
      await site.writer[Symbol.asyncDispose]();
      const plan = await succeed(words(`stack deploy shop --yes --file ${await site.save(PROJECT)}`));
      expect(plan).toContain('shop_pg, shop_uploads: a standby copy will be kept on');
      await untilWriting();
    }, LONG.timeout);

    afterAll(() => site?.[Symbol.asyncDispose]());

    it.each(Array.from({ length: FAILOVERS }, (_, at) => at + 1))(
      'is served again by the command in the alert, after its server has lost its power (%i)',
      LONG,
      async () => {
        const { host, received } = await startReceiver(() => 200, site.network.address);
        await writeFile(`${site.directory}/hook`, `http://${host}/hook`);
        await succeed(words(`alert add ops --url-file ${site.directory}/hook`));
        const times = new Set<string>();
        const hasRounds = async (count: number): Promise<boolean> => {
          await site.pass(3_000);
          const [first, second] = await volumes();
          if (first?.standby.at !== undefined && first.standby.at === second?.standby.at) times.add(first.standby.at);
          return times.size >= count;
        };
        await site.until('the first copy', () => hasRounds(1));
        await site.until('a round after it', () => hasRounds(2));
        const { hostname: home, standby } = (await volumes())[0] as Listed;
        const storedMs = (await sql('select extract(epoch from at) * 1000 from uploads order by n'))
          .split('\n')
          .map(Number);
        await site.cutPower(home);
        lost = { node: home, rows: storedMs.length };

        const alert = new RegExp(
          `${standby.hostname} has the data of shop as of .*?swarmctl (data restore --stack shop)`,
        );
        const command = () => received.flatMap(({ body }) => alert.exec(body)?.[1] ?? [])[0];
        await site.until('the alert', () => command() !== undefined);
        expect(received.find(({ body }) => body.includes(`node ${home} is down`))?.body).toMatch(alert);
        const beganMs = Date.now();
        const said = await succeed([...words(command() ?? ''), '--yes']);
        await untilWriting();
        const tookMs = Date.now() - beganMs;

        const statedMs = Date.parse(/shop_pg is restored on \w+, as of (\S+)/.exec(said)?.[1] ?? '');
        const kept = Number(await sql(`select count(*) from uploads where at < to_timestamp(${beganMs / 1_000})`));
        // A row was acknowledged before the next one began.
        expect(kept).toBeGreaterThanOrEqual(storedMs.filter((ms) => ms < statedMs).length - 1);
        expect(statedMs).toBeGreaterThanOrEqual(Date.parse(standby.at ?? '') - 1_000);
        expect(await sql('select sum(cents), count(*) from accounts')).toBe('0|100000');
        expect(await sql('set enable_seqscan = off; select count(*) from accounts where id >= 0')).toBe('100000');
        const count = await rows();
        const wrong = `n=0; while [ $((n += 1)) -le ${count} ]; do read text </srv/$n; [ "$text" = "upload $n" ] || echo $n; done`;
        expect(await inside('web', wrong)).toBe('');
        await inside('db', 'pg_dumpall >/dev/null');
        process.stdout.write(`${kept} of ${lost.rows} rows kept; writing again ${tookMs} ms after the command\n`);
        await site.boot(home);
      },
    );

    it('goes back to the newer files of the server when that has returned', LONG, async () => {
      await site.until('the node', async () => !/down|unknown/i.test(await succeed(words('node ls'))));
      const undoneMs = Date.now();
      await succeed(words('data restore --stack shop --undo --yes'));
      await untilWriting();
      expect((await volumes()).map(({ hostname }) => hostname)).toEqual([lost.node, lost.node]);
      const earlier = await sql(`select count(*) from uploads where at < to_timestamp(${undoneMs / 1_000})`);
      expect(Number(earlier)).toBeGreaterThanOrEqual(lost.rows);
    });
  },
);
