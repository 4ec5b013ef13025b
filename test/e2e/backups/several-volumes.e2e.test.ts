import { setTimeout as delay } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect } from 'vitest';

import { importRecipe } from '../../support/images/database-images.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { requires, RESTIC } from '../../support/runner/requirements.js';
import { importRestic, startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { ON_EVERY_NODE, RestoreProject } from '../../support/backups/restore-project.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';
import { waitFor } from '../../support/lab/wait.js';

/** Its map is a sparse file of 8 GiB, in a volume of the image below the one that the project labels. */
const OPENLDAP = {
  collect: `take /usr/sbin/slapd; mkdir -p ldap/data
cp --parents --dereference /usr/lib/ldap/back_mdb* /etc/ldap/schema/core.schema .
printf '%s\\n' 'include /etc/ldap/schema/core.schema' 'moduleload /usr/lib/ldap/back_mdb.la' 'database mdb' 'suffix ""' \\
  'rootdn cn=admin' 'rootpw pw' 'directory /ldap/data' 'maxsize 8589934592' 'envflags writemap' >etc/slapd.conf`,
  entrypoint: 'ulimit -n 1024; exec slapd -d none -f /etc/slapd.conf',
  settings: ['VOLUME /ldap/data'],
};

const LABELS = { 'com.swarmkit.backup': '0 0 29 2 *', 'com.swarmkit.backup.pause': '30s' };

const postgres = (name: string, port: number, more = {}) => ({
  image: 'postgres:17',
  environment: { POSTGRES_PASSWORD: 'pw', ...more },
  ports: [`${port}:5432`],
  deploy: ON_EVERY_NODE,
  volumes: [`${name}:/var/lib/postgresql/data`, `${name}2:/srv`],
});

const FILE = {
  services: {
    wal: postgres('wal', 5001, { POSTGRES_INITDB_WALDIR: '/srv/wal' }),
    space: { ...postgres('space', 5002), command: ['sh', '-c', 'mkdir -p /srv/tables; exec start'] },
    ldap: { image: 'openldap:2', ports: ['5003:389'], volumes: ['ldap:/ldap', 'cache:/cache'] },
  },
  volumes: {
    ...Object.fromEntries(words('wal wal2 space space2 ldap').map((key) => [key, { labels: LABELS }])),
    cache: {},
  },
};

requires({ ...MACHINES, newestClients: true, postgres: true, restic: true, openldap: true })(
  'services with several volumes',
  () => {
    describe('PostgreSQL with a separate WAL, PostgreSQL with a tablespace, and OpenLDAP', () => {
      const lab = useLab();
      const step = useSteps();
      let [manager, worker] = [] as unknown as [Host, Host];
      let storage: ResticServer;
      let project: RestoreProject;
      let [written, backedUp] = [0, 0];

      const swarmctl = (command: string, code = 0) => project.swarmctl(manager.swarmd, command, code);

      async function client(script: string): Promise<string> {
        const { address } = manager.namespace;
        const tools = `sql() { psql -XAtq postgres://postgres:pw@${address}:$1 -c "$2"; }; ldap="-x -H ldap://${address}:5003 -D cn=admin -w pw"`;
        const { code, stdout, stderr } = await runCommand('sh', ['-ec', `${tools}\n${script}`], HEAVY);
        expect(code, stderr).toBe(0);
        return stdout;
      }

      async function write(): Promise<void> {
        const number = written + 1;
        await client(`for port in 5001 5002; do sql $port 'INSERT INTO numbers VALUES (${number}); CHECKPOINT'; done
        printf 'dn: o=${number}\\nobjectClass: organization\\n' | ldapadd $ldap`);
        written = number;
      }

      async function expectEveryRecord(): Promise<void> {
        const queries = [5001, 5002].map((port) => `sql ${port} 'TABLE numbers'`);
        for (const query of [...queries, 'ldapsearch $ldap -LLL -b "" dn']) {
          const found = (await waitFor('an answer', () => client(query), HEAVY)).match(/\d+/g) ?? [];
          expect(found.length).toBeGreaterThanOrEqual(backedUp);
          expect(
            found
              .map(Number)
              .sort((a, b) => a - b)
              .slice(0, backedUp),
          ).toEqual(Array.from({ length: backedUp }, (_, at) => at + 1));
        }
        await write();
      }

      beforeAll(async () => {
        const network = await lab.network();
        storage = await startResticServer(network.address);
        const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
        [manager, worker] = await Promise.all([start('m1'), start('w1')]);
        const engines = [manager.docker, worker.docker];
        project = await RestoreProject.withFile(
          lab,
          FILE,
          `RESTIC_REPOSITORY=${storage.url}\nRESTIC_PASSWORD=sesame\n`,
        );
        await Promise.all([
          runCommand(RESTIC, ['init', '--repo', storage.url], { env: { RESTIC_PASSWORD: 'sesame' }, ...HEAVY }),
          importRestic(lab.makeDirectory(), engines),
          importPostgres('postgres:17', lab.makeDirectory(), engines),
          importRecipe('openldap:2', OPENLDAP, lab.makeDirectory(), engines),
        ]);
        const { address } = manager.namespace;
        await manager.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain`));
        // Otherwise lost volumes would get their standby copies.
        await swarmctl('cluster update --standby-traffic 0');
        const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
        await worker.docker.ok(words(`swarm join --token ${token} ${address}:2377`));
        await nodeIs(manager.docker, 'w1', 'Ready');
        await swarmctl('stack deploy s --yes');
        await swarmctl('node activate m1');
        await waitFor('the servers', () => client("sql 5001 'SELECT 1'; sql 5002 'SELECT 1'; ldapwhoami $ldap"), HEAVY);
        await client(`sql 5001 'CREATE TABLE numbers (n int PRIMARY KEY)'; sql 5002 "CREATE TABLESPACE far LOCATION '/srv/tables'"
        sql 5002 'CREATE TABLE numbers (n int PRIMARY KEY) TABLESPACE far'`);
      }, STEP_TIMEOUT_MS);

      afterAll(() => storage?.[Symbol.dispose]());

      step('are backed up under writes, each in one pause', async () => {
        for (let count = 0; count < 10; count++) await write();
        backedUp = written;
        const ended = new AbortController();
        const keepWriting = async () => {
          while (!ended.signal.aborted) await write().then(() => delay(700));
        };
        const [output] = await Promise.all([
          swarmctl('data backup --stack s').finally(() => ended.abort()),
          keepWriting(),
        ]);
        for (const [one, other] of Object.entries({ wal: 'wal2', space: 'space2', ldap: 'ldap-ldap-data' })) {
          expect(output).toContain(`s_${one}: its files show the same instant as those of s_${other}`);
        }
        expect(output).toContain('s_ldap: its service also writes to s_cache, which no job backs up');
      });

      step('start in a test, and no part of a database is restored alone', async () => {
        const output = await swarmctl('data restore s_wal2 s_ldap --test');
        expect(output).toContain('s_wal: the database has started on these files, and accepts a query and a write');
        expect(output).toMatch(/service s_ldap has started on these files[^]*s_ldap-ldap-data can be restored/);
        expect(await swarmctl('data restore s_space2 --yes', 1)).toContain('only a part would break it');
      });

      step('answer with every record after their node is destroyed', async () => {
        await worker.cutPower();
        for (const path of storage.files.keys()) if (path.startsWith('/locks/')) storage.files.delete(path);
        await nodeIs(manager.docker, 'w1', 'Down', HEAVY);
        const output = await swarmctl('data restore --stack s --yes --allow-empty');
        expect(output).not.toMatch(/postgres dump|same instant|did not start/);
        await expectEveryRecord();
      });

      step('do so from their dumps too', async () => {
        const output = await swarmctl('data restore s_wal s_wal2 s_space s_space2 --yes --method dump');
        expect(output).toContain('s_wal2 on m1 gets only what the load of the dump of s_wal writes');
        await expectEveryRecord();
      });
    });
  },
);
