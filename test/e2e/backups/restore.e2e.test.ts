import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, requires } from '../../support/runner/requirements.js';
import { importRestic } from '../../support/images/restic-image.js';
import { NumberWriter, RestoreProject, type Numbers } from '../../support/backups/restore-project.js';
import { startS3Server, type S3Server } from '../../support/backups/s3-server.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';

const LONG = { timeout: 480_000 };

/** Staging's rows have other numbers than production's. */
const STAGING_FIRST = 1_000_000;

const NEEDED = { ...MACHINES, newestClients: true, postgres: true, redis: true, restic: true, dumps: true };

const ofStaging = (numbers: Numbers) =>
  Object.values(numbers).flatMap((list) => list.filter((n) => n >= STAGING_FIRST));

requires(NEEDED)('restores from an S3 server', () => {
  describe('that production and staging share', () => {
    const lab = useLab();
    let [manager, home, staging] = [] as unknown as [Host, Host, Host];
    let [shop, small] = [] as unknown as [RestoreProject, RestoreProject];
    let writer: NumberWriter;
    /** What was acknowledged before production's last backup, and before the loss of its node. */
    let [backedUp, beforeLoss]: Numbers[] = [];
    const control = (command: string, code = 0) => shop.swarmctl(manager.swarmd, command, code);

    beforeAll(async () => {
      const network = await lab.network();
      const resticEnv = (await startS3Server(lab, network.address)).resticEnv('shop');
      const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
      [manager, home, staging] = await Promise.all([start('m1'), start('w1'), start('s1')]);
      shop = await RestoreProject.write(lab, resticEnv);
      small = await RestoreProject.write(lab, resticEnv, ['pg', 'uploads']);
      await Promise.all([
        shop.importImages(lab, [manager.docker, home.docker]),
        small.importImages(lab, [staging.docker]),
      ]);
      const { address } = manager.namespace;
      await manager.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain`));
      await staging.docker.ok(words(`swarm init --advertise-addr ${staging.namespace.address}`));
      const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
      await home.docker.ok(words(`swarm join --token ${token} ${address}:2377`));
      await nodeIs(manager.docker, 'w1', 'Ready');
      await Promise.all([
        control('stack deploy shop --yes'),
        small.swarmctl(staging.swarmd, 'stack deploy shop --yes'),
      ]);
      // Otherwise lost volumes would get their standby copies.
      await control('cluster update --standby-traffic 0');
      await control('node activate m1');
      writer = new NumberWriter(address, shop.stores);
    }, LONG.timeout);

    afterAll(() => writer?.[Symbol.asyncDispose]());

    it(
      'bring back every row and file of the last backup with one command, when their node is destroyed',
      LONG,
      async () => {
        {
          await using theirs = new NumberWriter(staging.namespace.address, small.stores, STAGING_FIRST);
          backedUp = await writer.written(10);
          await shop.backUp(manager.swarmd, 'shop');
          await theirs.written(1);
          await small.backUp(staging.swarmd, 'shop');
        }
        beforeLoss = await writer.written(1);
        await home.cutPower();
        await nodeIs(manager.docker, 'w1', 'Down');

        const said = await control('data restore --stack shop --yes');
        expect(said.match(/^shop_\w+ is restored on m1/gm)).toHaveLength(4);
        expect([await writer.missing(backedUp), ofStaging(await writer.read())]).toEqual([[], []]);
        await writer.written(1);
      },
    );

    it('last through a deployment, a rollback and a backup, with an unchanged file', LONG, async () => {
      const tasks = [...(await manager.containers()).keys()];
      await control('stack deploy shop --yes');
      expect([...(await manager.containers()).keys()]).toEqual(tasks);
      await control('service update shop_pg --force');
      await control('service rollback shop_pg');
      expect(await writer.missing(backedUp ?? {})).toEqual([]);
      backedUp = await writer.read();
      await control('data backup shop_pg');
      await control('data backup shop_uploads');
      expect(await control('data restore shop_pg --test --method dump')).toContain('the database has loaded it');
      expect(await manager.docker.ok(words('volume ls --quiet'))).not.toContain('.swarmkit-');
    });

    it("give staging production's data only by name", LONG, async () => {
      const listing = await small.swarmctl(staging.swarmd, 'data snapshots shop_pg');
      const [origin] = /shop@\w+/.exec(listing) ?? [];
      const said = await small.swarmctl(staging.swarmd, `data restore --stack shop --from ${origin} --yes`);
      expect(said).toContain(`from another stack or swarm: ${origin}`);
      await using theirs = new NumberWriter(staging.namespace.address, small.stores, 2 * STAGING_FIRST);
      expect(await theirs.missing(backedUp ?? {})).toEqual([]);
      expect(ofStaging(await theirs.read()).filter((number) => number < 2 * STAGING_FIRST)).toEqual([]);
    });

    it('leave the old files alone when their node returns, and go back to them with one command', LONG, async () => {
      await home.boot();
      await nodeIs(manager.docker, 'w1', 'Ready');
      await writer.written(1);
      expect((await home.containers()).size).toBe(0);
      await control('data restore --stack shop --undo --yes');
      expect(await writer.missing(beforeLoss ?? {})).toEqual([]);
    });
  });

  describe('of a database with a built image and a settings file', () => {
    const lab = useLab();
    let [manager, home, fresh] = [] as unknown as [Host, Host, Host];
    let project: RestoreProject;
    const control = (line: string) => project.swarmctl(manager.swarmd, `--context prod ${line}`);
    const inDatabase = async ({ docker }: Host, script: string) =>
      docker.ok(['exec', await docker.ok(words('ps --quiet --filter name=shop_db.1')), 'sh', '-ec', script]);
    const join = async (host: Host) => {
      const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
      await host.docker.ok(words(`swarm join --token ${token} ${manager.namespace.address}:2377`));
      await nodeIs(manager.docker, host.name, 'Ready');
    };

    beforeAll(async () => {
      const network = await lab.network();
      project = await RestoreProject.write(lab, (await startS3Server(lab, network.address)).resticEnv('shop'), ['pg']);
      const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
      [manager, home, fresh] = await Promise.all([start('m1'), start('w1'), start('w2')]);
      await project.importImages(lab, [manager.docker]);
      await importRestic(lab.makeDirectory(), [home.docker, fresh.docker]);
      await manager.docker.ok(words(`swarm init --advertise-addr ${manager.namespace.address} --availability drain`));
      await join(home);
      const { directory } = project;
      const db = {
        build: { context: '.', dockerfile_inline: 'FROM postgres:17\nENV POSTGRES_PASSWORD=word' },
        volumes: ['pg:/var/lib/postgresql/data', './extra.conf:/etc/extra.conf'],
      };
      const file = { services: { db }, volumes: { pg: { labels: { 'com.swarmkit.backup': '0 0 29 2 *' } } } };
      await writeFile(`${directory}/compose.yaml`, JSON.stringify(file));
      await writeFile(`${directory}/extra.conf`, 'setting\n');
      await runCommand('sh', ['-c', 'git init --quiet && git add extra.conf'], { cwd: directory });
      const context = `context create prod --docker host=unix://${manager.swarmd.socketPath}`;
      await runCommand(NEWEST_CLI, words(`--config ${directory} ${context}`));
      await control('stack deploy shop --yes');
      await eventually(async () => void (await inDatabase(home, 'psql -c "CREATE TABLE rows AS SELECT 7"')), HEAVY);
      await control('data backup shop_pg');
    }, LONG.timeout);

    const hasAll = () =>
      eventually(async () => {
        expect(await inDatabase(fresh, 'psql -Atc "TABLE rows"; cat /etc/extra.conf')).toBe('7\nsetting');
      }, HEAVY);

    it('work on a node that has neither, without a flag', LONG, async () => {
      await home.cutPower();
      await join(fresh);
      expect(await control('data restore --stack shop --yes')).not.toMatch(/EMPTY|NO BACKUP/);
      await hasAll();
    });

    it('wait for a plain container that has mounted the volume during the download', LONG, async () => {
      await inDatabase(fresh, 'psql -c "DELETE FROM rows"');
      await control('data restore shop_pg --yes --detach');
      await fresh.docker.ok(words('run --detach --name mine --volume shop_pg:/pg:ro busybox sleep 9999'));
      await manager.swarmd.program.waitForOutput(/container mine uses volume shop_pg.*blocked/, HEAVY);
      await fresh.docker.ok(words('rm --force mine'));
      await hasAll();
    });
  });

  describe("of a project's folder", () => {
    const lab = useLab();
    let [network, s3, host] = [] as unknown as [TestNetwork, S3Server, Host];

    beforeAll(async () => {
      network = await lab.network();
      s3 = await startS3Server(lab, network.address);
      host = await Host.start(lab, 'm1', await network.namespace(), SWARMD);
      await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    }, LONG.timeout);

    it('put the files into that folder, also on another file system, and after it was removed', LONG, async () => {
      const project = await RestoreProject.write(lab, undefined, []);
      await project.importImages(lab, [host.docker]);
      const directory = await mkdtemp('/dev/shm/restore-');
      onTestFinished(() => rm(directory, { recursive: true }));
      const command = ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'];
      const file = {
        services: { app: { image: 'busybox', command, volumes: ['./data:/data'] } },
        'x-swarmkit-folders': { './data': { labels: { 'com.swarmkit.backup': '0 0 29 2 *' } } },
      };
      await writeFile(`${directory}/compose.yaml`, JSON.stringify(file));
      await writeFile(`${directory}/restic.env`, s3.resticEnv('notes'));
      const data = `${directory}/data`;
      await mkdir(`${data}/inner`, { recursive: true, mode: 0o750 });
      await writeFile(`${data}/inner/note`, 'first');
      const control = (line: string) => project.swarmctl(host.swarmd, line);
      const deploy = () => control(`stack deploy notes --file ${directory}/compose.yaml --yes`);
      const state = async () => [
        await readdir(data),
        await readFile(`${data}/inner/note`, 'utf8'),
        (await stat(data)).mode,
      ];
      await deploy();
      await control('data backup notes_folder.data');
      const first = await state();
      await Promise.all([writeFile(`${data}/inner/note`, 'second'), writeFile(`${data}/more`, '')]);
      const second = await state();

      await control('data restore notes_folder.data --yes');
      await deploy();
      expect(await state()).toEqual(first);
      expect(await control('data restore notes_folder.data --test')).toContain('written and verified');
      expect(await host.docker.ok(words('volume ls --quiet'))).not.toContain('.swarmkit-restore');
      await host.docker.ok(words('volume prune --all --force'));
      await control('data restore notes_folder.data --undo --yes');
      expect(await state()).toEqual(second);

      await rm(data, { recursive: true });
      await control('data restore notes_folder.data --yes');
      expect(await state()).toEqual(first);
      await eventually(async () => {
        const [id = ''] = (await host.containers()).values();
        expect(await host.docker.ok(['exec', id, 'cat', '/data/inner/note'])).toBe('first');
      });
    });
  });
});
