import { writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { PATRONI_BASE, requires } from '../../support/runner/requirements.js';
import { importRestic, startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { RestoreProject } from '../../support/backups/restore-project.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { Host } from '../../support/traffic/host.js';

const IMPORT = { timeoutMs: 300_000 };
const POLLING = { timeout: 120_000, interval: 2_000 };

const SLOTS = [1, 2, 3];
const DATA = '/var/lib/postgresql/data';
const BACKUP = { 'com.swarmkit.backup': '0 0 29 2 *', 'com.swarmkit.backup.test': 'off' };

const PATRONI_SETTINGS = {
  scope: 'shop',
  etcd3: { hosts: SLOTS.map((slot) => `kv-${slot}:2379`) },
  restapi: { listen: '0.0.0.0:8008' },
  postgresql: {
    listen: '0.0.0.0:5432',
    data_dir: `${DATA}/pgdata`,
    bin_dir: '/usr/lib/postgresql/17/bin',
    authentication: { superuser: { username: 'postgres' }, replication: { username: 'replicator' } },
    basebackup: { checkpoint: 'fast' },
    pg_hba: ['local all all trust', 'host all all all trust', 'host replication all all trust'],
  },
  bootstrap: {
    dcs: { synchronous_mode: 'quorum', synchronous_mode_strict: true, ttl: 20, loop_wait: 2, retry_timeout: 8 },
  },
};

/** A member of etcd is healthy only with a quorum. Patroni's container starts as root, and only its settings name its directory. */
const FILE = {
  services: {
    kv: {
      image: 'debian',
      command: ['etcd'],
      hostname: 'kv-{{.Task.Slot}}',
      environment: {
        ETCD_NAME: 'kv-{{.Task.Slot}}',
        ETCD_DATA_DIR: '/var/lib/etcd/data',
        ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
        ETCD_LISTEN_PEER_URLS: 'http://0.0.0.0:2380',
        ETCD_ADVERTISE_CLIENT_URLS: 'http://kv-{{.Task.Slot}}:2379',
        ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://kv-{{.Task.Slot}}:2380',
        ETCD_INITIAL_CLUSTER: SLOTS.map((slot) => `kv-${slot}=http://kv-${slot}:2380`).join(),
      },
      healthcheck: { test: 'curl -fsS http://127.0.0.1:2379/health', interval: '5s', retries: 30 },
      volumes: ['kv:/var/lib/etcd'],
      deploy: { replicas: 3 },
    },
    db: {
      image: 'debian',
      command: [
        'sh',
        '-c',
        `install -d -o postgres ${DATA} /run/postgresql; exec setpriv --reuid postgres --regid postgres --clear-groups patroni /etc/shop.yml`,
      ],
      hostname: 'db-{{.Task.Slot}}',
      environment: {
        HOME: '/var/lib/postgresql',
        PATRONI_NAME: 'db-{{.Task.Slot}}',
        PATRONI_POSTGRESQL_CONNECT_ADDRESS: 'db-{{.Task.Slot}}:5432',
        PATRONI_RESTAPI_CONNECT_ADDRESS: 'db-{{.Task.Slot}}:8008',
      },
      configs: [{ source: 'patroni', target: '/etc/shop.yml' }],
      healthcheck: { test: 'curl -fsS http://127.0.0.1:8008/health', interval: '5s', retries: 40 },
      volumes: [`db:${DATA}`],
      deploy: { replicas: 2, labels: { 'com.swarmkit.member-of': 'db' } },
    },
  },
  configs: { patroni: { file: 'patroni.yml' } },
  volumes: {
    kv: { name: 'shop_kv-{{.Task.Slot}}', labels: BACKUP },
    db: { name: 'shop_db-{{.Task.Slot}}', labels: BACKUP },
  },
};

requires({ ...MACHINES, newestClients: true, restic: true, patroni: true })(
  'replicas with a volume for each slot',
  () => {
    describe('of etcd and Patroni', () => {
      const lab = useLab();
      const step = useSteps();
      let manager: Host;
      let project: RestoreProject;
      let repository: ResticServer;
      const control = (command: string) => project.swarmctl(manager.swarmd, command);

      /** Runs a command in the manager's member of Patroni. */
      async function inDatabase(...command: string[]): Promise<string> {
        const id = await manager.docker.ok(words('ps --quiet --filter name=shop_db. --filter status=running'));
        return manager.docker.ok(['exec', id.split('\n')[0] ?? '', 'timeout', '20', ...command]);
      }
      const sql = (text: string) =>
        inDatabase(
          'psql',
          '-XAtq',
          'postgres://postgres@db-1,db-2/postgres?target_session_attrs=read-write',
          '-c',
          text,
        );
      const etcd = (command: string) => inDatabase(...words(`etcdctl --endpoints kv:2379 ${command}`));

      beforeAll(async () => {
        const network = await lab.network();
        repository = await startResticServer(network.address);
        const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
        const hosts = await Promise.all([start('m1'), start('w1')]);
        const [, worker] = hosts;
        [manager] = hosts;
        project = await RestoreProject.withFile(
          lab,
          FILE,
          `RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD=secret\n`,
        );
        await writeFile(`${project.directory}/patroni.yml`, JSON.stringify(PATRONI_SETTINGS));
        const engines = hosts.map(({ docker }) => docker);
        await Promise.all([
          importRestic(lab.makeDirectory(), engines),
          ...engines.map((engine) => engine.ok(['import', PATRONI_BASE, 'debian'], IMPORT)),
        ]);
        const { address } = manager.namespace;
        await manager.docker.ok(words(`swarm init --advertise-addr ${address}`));
        const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
        await worker.docker.ok(words(`swarm join --token ${token} ${address}:2377`));
        await nodeIs(manager.docker, 'w1', 'Ready');
        return () => repository[Symbol.dispose]();
      }, 2 * IMPORT.timeoutMs);

      step('find each other before they are healthy, and have a backup each', async () => {
        await control('stack deploy shop --yes');
        await expect.poll(() => sql('CREATE TABLE IF NOT EXISTS orders AS SELECT 1 AS n'), POLLING).toBe('');
        await etcd('put colour blue');
        expect((await control('data backup --stack shop')).match(/is backed up/g)).toHaveLength(5);
      });

      step("pass the tests of Patroni's files and dump", async () => {
        const tested = await control('data restore shop_db-1 shop_db-2 --test --method files');
        expect(tested).toContain('accepts a query and a write');
        expect(tested).toContain('it is a standby');
        expect(await control('data restore shop_db-1 --test --method dump')).toContain('the database has loaded it');
      });

      step('take writes after Patroni is set back beside an etcd that remembers later data', async () => {
        await sql('INSERT INTO orders SELECT generate_series(2, 100000)');
        expect(await control('data restore shop_db-1 shop_db-2 --yes')).toContain('patronictl failover');
        await inDatabase(...words('patronictl -c /etc/shop.yml failover --force --candidate db-1'));
        await expect.poll(() => sql('INSERT INTO orders VALUES (1); SELECT DISTINCT n FROM orders'), POLLING).toBe('1');
      });

      step('get back the keys of etcd', async () => {
        await etcd('put colour red');
        await control(`data restore ${SLOTS.map((slot) => `shop_kv-${slot}`).join(' ')} --yes`);
        await expect.poll(() => etcd('get colour --print-value-only'), POLLING).toBe('blue');
      });
    });
  },
);
