import { beforeAll, describe, expect, it } from 'vitest';

import { importDatabase } from '../../support/images/database-images.js';
import { DockerCli } from '../../support/engines/docker-cli.js';
import { ROOT } from '../../support/installation/package.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { CLIS, MINIO, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { importRestic } from '../../support/images/restic-image.js';
import { useServers } from '../../support/installation/servers.js';
import type { SystemdMachine } from '../../support/installation/systemd-machine.js';

const MINUTES = 60_000;

const KEYS = `RESTIC_REPOSITORY=s3:http://198.51.100.9:9000/prod
RESTIC_PASSWORD=sesame
AWS_ACCESS_KEY_ID=backups
AWS_SECRET_ACCESS_KEY=the-secret-key
`;

const BACKED_UP = '{ labels: { com.swarmkit.backup: "0 3 1 1 *" } }';

/** The web service is built, and has no registry. */
const SHOP = `services:
  web:
    build: web
    ports: ["8080:80"]
    volumes: [uploads:/www/uploads]
  pg:
    image: postgres:17
    environment: { POSTGRES_PASSWORD: "\${PASSWORD}" }
    volumes: [pg:/var/lib/postgresql/data]
  maria:
    image: mariadb:11
    environment: { MARIADB_ROOT_PASSWORD: "\${PASSWORD}" }
    volumes: [maria:/var/lib/mysql]
  redis:
    image: redis:8
    volumes: [redis:/data]
volumes:
  uploads: ${BACKED_UP}
  pg: ${BACKED_UP}
  maria: ${BACKED_UP}
  redis: ${BACKED_UP}
`;

const BLOG = `services:
  web: { image: busybox, volumes: [files:/www] }
volumes:
  files: ${BACKED_UP}
`;

const PSQL = 'psql -qAtc';
const MARIADB = 'mariadb -ppassword app -Ne';

/** By service: how its writer adds row $n, and how all rows are listed. */
const ROWS = {
  pg: [
    `${PSQL} "CREATE TABLE IF NOT EXISTS t (n int); INSERT INTO t VALUES ($n)"`,
    `${PSQL} "SELECT n FROM t ORDER BY n"`,
  ],
  maria: [
    `${MARIADB} "CREATE TABLE IF NOT EXISTS t (n int); INSERT INTO t VALUES ($n)"`,
    `${MARIADB} "SELECT n FROM t ORDER BY n"`,
  ],
  redis: ['redis-cli rpush t $n', 'redis-cli lrange t 0 -1'],
  web: ['echo $n >/www/uploads/$n', 'cat /www/uploads/* | sort -n'],
} as const;

const SERVICES = Object.keys(ROWS) as readonly (keyof typeof ROWS)[];

const SERVERS = { root: true, dockerd: true, netns: true, cli: true, systemd: true, ssh: true, sudo: true };
const PROGRAMS = { newestClients: true, postgres: true, restic: true, redis: true, dumps: true };

describe('the loss of all servers', () => {
  requires({ ...SERVERS, ...PROGRAMS })('is survived', () => {
    const servers = useServers(2);
    const { lab, laptop } = servers;
    const [lost, fresh] = servers.nodes as [SystemdMachine, SystemdMachine];
    const run = (args: string, folder = '') => laptop.run(`cd /root/${folder}; ${ROOT}bin/swarmctl ${args}`);
    const ok = (args: string, folder = '') => laptop.ok(`cd /root/${folder}; ${ROOT}bin/swarmctl ${args} 2>&1`);
    const asCi = (node: string, command: string) =>
      laptop.run(`cd /root/blog; PATH=${ROOT}bin:$PATH
          export DOCKER_HOST=tcp://${node}:2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=/root/ci SWARM_CONTEXT=default
          ${command}`);
    const inside = (service: string, script: string, flags = ''): string =>
      `docker exec ${flags} $(docker ps -q -f label=com.docker.swarm.service.name=shop_${service}) sh -c '${script}'`;
    const rowsOn = (node: SystemdMachine) =>
      Promise.all(
        SERVICES.map(async (name) => (await node.until(inside(name, ROWS[name][1]))).split('\n').map(Number)),
      );
    let before: readonly (readonly number[])[] = [];

    beforeAll(async () => {
      await servers.start();
      const engines = servers.nodes.map(
        (node) => new DockerCli(CLIS[0] ?? '', node.path('/run/docker.sock'), lab.makeDirectory('cli')),
      );
      await Promise.all([
        importRestic(lab.makeDirectory('restic'), engines),
        importPostgres('postgres:17', lab.makeDirectory('pg'), engines),
        importDatabase('mariadb:11', lab.makeDirectory('maria'), engines),
        importDatabase('redis:8', lab.makeDirectory('redis'), engines),
        laptop.ok(`systemd-run --unit s3 -E HOME=/root -E MINIO_ROOT_USER=backups -E MINIO_ROOT_PASSWORD=the-secret-key \\
            -E MINIO_BROWSER=off -E MINIO_UPDATE=off ${MINIO} server --address ${laptop.address}:9000 /var/lib/docker/s3`),
        laptop.ok(`mkdir -p /root/.docker; ln -s ${NEWEST_PLUGINS} /root/.docker/cli-plugins`),
        laptop.write('/root/restic.env', KEYS),
        laptop.write('/root/shop/compose.yaml', SHOP),
        laptop.write('/root/shop/.env', 'PASSWORD=password\n'),
        laptop.write('/root/shop/web/Dockerfile', 'FROM busybox\nENV BUILT=here\n'),
        laptop.write('/root/blog/compose.yaml', BLOG),
      ]);
      await ok('--context prod node add root@node1 --init --no-port-check');
      await lost.ok('swarmd setup -- --listen-users :2376');
      await lost.until('docker swarm update --autolock');
    }, 10 * MINUTES);

    it('because one command gives the swarm a repository, and wrong keys change nothing', async () => {
      const set = (file: string) => run(`--context prod cluster backup --to ${file} --recovery-file prod.recovery`);
      await laptop.write('/root/wrong.env', KEYS.replace('the-secret-key', 'another-key'));
      expect(await set('wrong.env')).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^.*storage's keys.*\n$/),
      });
      expect(await laptop.ok('ls /root')).not.toContain('prod.recovery');
      expect(await set('restic.env')).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('outside the swarm'),
      });
      await laptop.write('/root/wrong.env', KEYS.replace('sesame', 'barley'));
      expect(await set('wrong.env')).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/^.*RESTIC_PASSWORD.*\n$/),
      });
    });

    it(
      'because stacks without a restic.env are backed up while their writers run',
      async () => {
        await ok('--context prod stack deploy shop --yes', 'shop');
        for (const name of SERVICES) {
          const loop = `n=1; while :; do ${ROWS[name][0]} && n=$((n + 1)); sleep 0.5; done`;
          await lost.ok(inside(name, loop, '--detach'));
        }
        for (const name of SERVICES) await lost.until(`${inside(name, ROWS[name][1])} | grep -x 5`);
        before = await rowsOn(lost);
        await Promise.all(
          ['uploads', 'pg', 'maria', 'redis'].map((name) => ok(`--context prod data backup shop_${name}`)),
        );
      },
      6 * MINUTES,
    );

    it(
      'also for the role deploy, which gets neither the keys nor the snapshots',
      async () => {
        await ok('--context prod user add ci --role deploy --stack blog --out ci');
        const backedUp = await asCi('node1', 'swarmctl stack deploy blog --yes; swarmctl data backup blog_files');
        expect(backedUp.code, backedUp.stderr).toBe(0);
        const name = await lost.ok('docker service ls --format {{.Name}} | grep blog_files-backup-');
        for (const command of [
          `swarmctl service run ${name} -- cat /run/secrets/restic.env`,
          `docker service update --detach --image busybox ${name}`,
          'swarmctl service run blog_files-backup --entrypoint cat -- /run/secrets/restic.env',
          'swarmctl data snapshots shop_pg',
          'swarmctl cluster backup',
        ]) {
          const { code, stdout, stderr } = await asCi('node1', command);
          expect([code === 0, `${stdout}${stderr}`.includes('sesame')], command).toEqual([false, false]);
        }
        const seen = await asCi(
          'node1',
          `docker service inspect ${name}; docker service logs ${name}; docker secret ls`,
        );
        expect(seen.stdout + seen.stderr).toMatch(/snapshot \w+ saved/);
        expect(seen.stdout + seen.stderr).not.toMatch(/sesame|the-secret-key|shop_pg/);
        expect(await ok('--context prod cluster backup')).toContain('with 1 built image');
        expect(await ok('--context prod cluster backup --check')).toContain('are intact');
      },
      4 * MINUTES,
    );

    it(
      'with two commands, after which every row and file is back',
      async () => {
        await lost.cutPower();
        await laptop.ok('sed s/sesame/barley/ /root/prod.recovery >/root/wrong.recovery');
        const refused = await run('--context prod2 node add root@node2 --restore wrong.recovery --no-port-check');
        expect(refused).toMatchObject({
          code: 1,
          stderr: expect.stringContaining('RESTIC_PASSWORD in wrong.recovery'),
        });
        await fresh.ok('test ! -e /opt/swarmkit-ts -a ! -e /var/lib/swarmd');

        const added = await ok('--context prod2 node add root@node2 --restore prod.recovery');
        expect(added).toMatch(/with 1 built image.*unlocking.*removing the lost manager node1/s);
        expect(added).not.toContain('The swarm is healthy');
        expect(await fresh.ok('docker volume ls --quiet; docker ps --format {{.Names}}')).not.toContain('shop_');
        await ok('--context prod2 data restore --stack shop --yes');

        expect(await laptop.until('curl --silent --fail http://node2:8080/uploads/5')).toBe('5');
        for (const [at, rows] of (await rowsOn(fresh)).entries()) {
          expect(rows.length, SERVICES[at]).toBeGreaterThanOrEqual(before[at]?.length ?? Infinity);
          expect(rows, SERVICES[at]).toEqual(rows.map((_, index) => index + 1));
        }
      },
      8 * MINUTES,
    );

    it(
      'by a manager that serves the users, limits logs, and goes on with the backups',
      async () => {
        expect((await asCi('node2', 'docker service ls')).stdout).toContain('blog_web');
        expect(await fresh.ok('cat /etc/docker/daemon.json')).toContain('max-size');
        await ok('--context prod2 data restore --stack blog --yes');
        await ok('--context prod2 data backup shop_pg');
        expect(await ok('--context prod2 cluster backup')).toContain('with 1 built image');
        expect((await run('--context prod2 cluster doctor --verbose')).stdout).not.toMatch(
          /shop_|blog_|backup of|users/,
        );
        await fresh.ok('docker swarm unlock-key --quiet >/root/key; swarmd setup');
        await fresh.until('docker swarm unlock </root/key');
        await laptop.until(
          `${ROOT}bin/swarmctl --context prod2 cluster doctor --verbose | grep "no manager serves the swarm's users"`,
        );
      },
      4 * MINUTES,
    );
  });
});
