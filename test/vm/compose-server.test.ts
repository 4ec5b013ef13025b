import { writeFile } from 'node:fs/promises';

import { beforeAll, beforeEach, expect, it } from 'vitest';

import { RESTIC_IMAGE } from '../../src/features/backups/model/index.js';
import { keepPostgresBusy, PG_DATA } from '../support/backups/busy-databases.js';
import { useLab } from '../support/lab/lab.js';
import { makePostgres } from '../support/images/postgres-image.js';
import { SITE_IMAGE } from '../support/proxy/proxy-lab.js';
import { requires } from '../support/runner/requirements.js';
import { makeRestic, startResticServer } from '../support/images/restic-image.js';
import { Server } from './server.js';
import { inTask, POSTGRES_IMAGE } from './shop.js';
import { SLOW, withRetries, Workstation } from './workstation.js';

const ORDERS = 1_000;
const LONG = { timeout: 3 * SLOW.timeoutMs };

/** An emulated server needs a longer pause than the default allows. */
const BACKUP_LABELS = {
  'com.swarmkit.backup': '@yearly',
  'com.swarmkit.backup.pause': '1m',
  'com.swarmkit.backup.test': 'off',
};

function composeFile(volumeLabels: object = {}): string {
  const web = {
    image: SITE_IMAGE,
    command: ['sh', '-c', 'trap exit TERM; httpd -f -h /uploads & wait'],
    ports: ['8080:80'],
    volumes: ['./uploads:/uploads'],
  };
  const db = { image: POSTGRES_IMAGE, environment: { POSTGRES_PASSWORD: 'tea' }, volumes: [`data:${PG_DATA}`] };
  return JSON.stringify({ services: { web, db }, volumes: { data: { labels: volumeLabels } } });
}

const NEEDS = {
  root: true,
  netns: true,
  newestClients: true,
  postgres: true,
  restic: true,
  virtualMachines: ['amd64'],
} as const;

requires(NEEDS)('a Debian 13 server with cgroup v2 that runs a Compose project', () => {
  const lab = useLab();
  let workstation: Workstation;
  let server: Server;
  let storageAddress: string;

  const sql = (text: string): Promise<string> => server.until(inTask('shop_db', `psql -Atc '${text}'`));
  const transactions = async (): Promise<number> => Number(await sql('select count(*) from log'));

  function logo(): Promise<string> {
    const request = `curl --fail --silent --show-error --max-time 30 http://${server.address}:8080/logo`;
    return withRetries(request, () => workstation.ok(request));
  }

  beforeAll(async () => {
    workstation = await Workstation.create(lab);
    const lan = await lab.network();
    storageAddress = lan.address;
    server = await Server.boot('node1', 'amd64', { lab, workstation, lan });
    await server.importImage(POSTGRES_IMAGE, await makePostgres(lab.makeDirectory()));
    await server.ok(
      'mkdir -p /srv/shop/uploads; cd /srv/shop; echo ours >uploads/logo; cat >compose.yaml',
      composeFile(),
    );
    await server.ok('cd /srv/shop; docker compose up --detach');
    await server.until('docker exec shop-db-1 pg_isready --host 127.0.0.1');
    await server.ok(`docker exec shop-db-1 psql -c 'create table orders as select generate_series(1, ${ORDERS})'`);
  }, LONG.timeout);

  beforeEach(({ onTestFailed }) => onTestFailed(() => server.showJournal()));

  it('keeps the rows and files of the project when a stack takes it over', LONG, async () => {
    expect(await server.ok("docker info --format '{{.CgroupDriver}} {{.CgroupVersion}}'")).toBe('systemd 2');
    await workstation.ok('swarmctl node add root@node1 --init');
    expect(await logo()).toBe('ours');

    await writeFile(`${workstation.home}/compose.yaml`, composeFile());
    await workstation.ok('mkdir uploads; swarmctl stack deploy shop --adopt --yes');

    expect(await server.ok('cd /srv/shop; docker compose ps --all --quiet')).toBe('');
    expect(await sql('select count(*) from orders')).toBe(`${ORDERS}`);
    expect(await logo()).toBe('ours');
  });

  it('freezes a busy database for its backup, and restores consistent files', LONG, async () => {
    using storage = await startResticServer(storageAddress);
    await server.importImage(RESTIC_IMAGE, await makeRestic(lab.makeDirectory()));
    await writeFile(`${workstation.home}/restic.env`, `RESTIC_REPOSITORY=${storage.url}\nRESTIC_PASSWORD=sesame\n`);
    await writeFile(`${workstation.home}/compose.yaml`, composeFile(BACKUP_LABELS));
    await workstation.ok('swarmctl stack deploy shop --yes');
    await server.ok(keepPostgresBusy('shop', 1, 2));
    await withRetries('the first transaction', async () => expect(await transactions()).toBeGreaterThan(0));
    const before = await transactions();

    const start = await server.ok('date +%s');
    expect(await workstation.ok('swarmctl data backup shop_data')).toContain('were paused for');
    // The node has used the cgroup itself, and not the fallback `docker pause`.
    expect(await server.ok(`docker events --since ${start} --until 0s --filter event=pause`)).toBe('');
    const after = await transactions();
    await withRetries('a later transaction', async () => expect(await transactions()).toBeGreaterThan(after));

    await sql('drop table orders');
    await workstation.ok('swarmctl data restore shop_data --yes --method files');
    expect(await sql('select count(*) from orders')).toBe(`${ORDERS}`);
    // Each transaction moves an amount between two accounts.
    expect(await sql('select sum(amount) from accounts')).toBe('0');
    expect(await transactions()).toBeGreaterThanOrEqual(before);
  });
});
