import { beforeAll, describe, expect, it } from 'vitest';

import { MIRROR, ON_HOSTNAME, seenBy } from '../../support/compose-comparison/address-cases.js';
import { inside as observation, type Case } from '../../support/compose-comparison/case.js';
import { homeWith, TriedProject, type Setting } from '../../support/compose-comparison/project.js';
import { words, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  inside,
  joinWorker,
  MACHINES,
  startMachine,
  type OurMachine,
} from '../../support/installation/machines.js';
import { eventually, OUTSIDE } from '../../support/networks/probes.js';
import { importPrograms } from '../../support/images/programs-image.js';
import { COMPOSE_5, ETCD, NGINX, REDIS, requires } from '../../support/runner/requirements.js';
import { containersOf, updateCompleted } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const LONG = { timeout: 420_000 };

/** Compose ignores the placement. */
const on = (node: string, deploy = {}) => ({
  image: 'programs',
  stop_grace_period: '1s',
  deploy: { placement: { constraints: [`node.hostname==${node}`] }, ...deploy },
});

const etcd = (name: string, node: string) => ({
  ...on(node),
  command: words(`etcd --name ${name} --data-dir /tmp/etcd --listen-peer-urls http://0.0.0.0:2380
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://${name}:2379
    --initial-advertise-peer-urls http://${name}:2380 --initial-cluster e1=http://e1:2380,e2=http://e2:2380`),
  healthcheck: { test: 'wget -qO- http://127.0.0.1:2379/health', interval: '1s', retries: 300 },
});

const sentinel = (node: string) => ({
  ...on(node),
  depends_on: ['replica'],
  command: [
    'sh',
    '-c',
    `printf 'sentinel resolve-hostnames yes\\nsentinel monitor db master 6379 2\\n' >/tmp/conf
    exec redis-server /tmp/conf --sentinel`,
  ],
});

const REDIS_SERVER = 'redis-server --protected-mode no --repl-diskless-sync-delay 0 --dir /tmp';

/** No member of etcd is healthy without the other. */
const CLUSTERS: Case = {
  services: {
    s1: sentinel('m1'),
    s2: sentinel('w1'),
    s3: sentinel('w1'),
    master: { ...on('m1'), command: words(REDIS_SERVER) },
    replica: { ...on('w1'), depends_on: ['master'], command: words(`${REDIS_SERVER} --replicaof master 6379`) },
    e1: etcd('e1', 'm1'),
    e2: etcd('e2', 'w1'),
  },
};

const NGINX_CONF =
  'user root; pid /tmp/pid; events {} http { access_log off; server { location / { proxy_pass http://back; } } ' +
  `${words('client_body proxy fastcgi uwsgi scgi')
    .map((kind) => `${kind}_temp_path /tmp;`)
    .join(' ')} }`;

/** nginx looks its backend up only once. */
const proxied = (back: object): Case => ({
  services: {
    front: {
      ...on('m1'),
      depends_on: ['back'],
      ports: ['${P}01:80'],
      command: ['sh', '-c', `echo '${NGINX_CONF}' >/tmp/conf; exec nginx -e stderr -c /tmp/conf -g 'daemon off;'`],
    },
    back: { ports: ['${P}02:80'], ...back },
    fixed: {
      ...on('w1'),
      command: ON_HOSTNAME,
      ports: ['${P}03:80', '127.0.0.1:${P}04:81'],
      networks: { default: { ipv4_address: '10.${P}.0.2' }, other: null },
    },
  },
  top: { networks: { default: { ipam: { config: [{ subnet: '10.${P}.0.0/24' }] } }, other: {} } },
});

/** Serves another page in each task. */
const OWN_PAGE = ['sh', '-c', 'cat /proc/sys/kernel/random/uuid >/www/index.html; exec httpd -f -h /www'];

requires({ ...MACHINES, newestClients: true, compose5: true, etcd: true, redis: true, nginx: true })(
  'names and addresses of a Compose project on two nodes',
  () => {
    describe('with real programs', () => {
      const lab = useLab();
      let [manager, worker] = [] as unknown as [OurMachine, OurMachine];
      let digits = 80;

      async function projectOf(runner: Setting['runner']): Promise<TriedProject> {
        const place = { directory: lab.makeDirectory(), digits: ++digits, name: `p${digits}` };
        return new TriedProject({ ...place, host: manager, runner, home: await homeWith(lab, COMPOSE_5) });
      }

      async function bringUp(project: TriedProject, tried: Case): Promise<void> {
        await project.write([tried]);
        const isOurs = project.setting.runner === 'swarm';
        succeeded(await (isOurs ? project.deploy('--yes') : project.docker('compose up --wait')));
      }

      beforeAll(async () => {
        const lan = await lab.network();
        const start = async (name: string, options = {}) => addSwarmd(lab, await startMachine(lab, lan, name, options));
        [manager, worker] = await Promise.all([start('m1'), start('w1', { engine: 'machine' })]);
        const programs = [ETCD, NGINX, `${REDIS}/redis-server`, `${REDIS}/redis-cli`];
        await importPrograms('programs', programs, lab.makeDirectory(), [manager.engine, worker.engine]);
        await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
        await joinWorker(manager, worker);
      }, LONG.timeout);

      it('starts etcd, and lets Sentinel replace the master of Redis, as under Compose', LONG, async () => {
        const tryUnder = async (runner: Setting['runner']): Promise<void> => {
          const project = await projectOf(runner);
          const prints = (command: string, is: string): Promise<void> =>
            eventually(async () => {
              expect(await project.look({ ...CLUSTERS, observations: [observation(command, is)] }), runner).toEqual([
                is,
              ]);
            }, HEAVY);
          const ask = (question: string): string => `redis-cli -p 26379 sentinel ${question} db`;
          await bringUp(project, CLUSTERS);
          await prints('wget -qO- http://e2:2379/health', '{"health":"true"}');
          await prints(`${ask('ckquorum')} | cut -d ' ' -f 1,2`, 'OK 3');
          await prints(ask('failover'), 'OK');
          await prints(`${ask('get-master-addr-by-name')} | grep -cx "$(address replica.)"`, '1');
          await prints('redis-cli -h replica role | head -n 1', 'master');
          succeeded(await project.docker(runner === 'swarm' ? `stack rm ${project.setting.name}` : 'compose kill'));
        };
        await Promise.all([tryUnder('compose'), tryUnder('swarm')]);
      });

      describe('behind nginx', () => {
        let project: TriedProject;
        const pages: string[] = [];
        const port = (number: number): string => `${project.setting.digits}0${number}`;
        const frontShows = (text: string): Promise<void> =>
          OUTSIDE.sees({ [`wget -qO- http://${worker.address}:${port(1)}/`]: text });

        beforeAll(async () => {
          project = await projectOf('swarm');
          await bringUp(project, proxied({ ...on('w1'), command: MIRROR }));
        }, LONG.timeout);

        it('shows a server its callers, inside and through both nodes', async () => {
          await frontShows(await (await inside(manager, `${project.setting.name}_front`)).output('address front.'));
          for (const { address } of [manager, worker]) await OUTSIDE.sees({ [seenBy(address, port(2))]: 'own' });
        });

        it('gives a task in two networks its fixed address, and its ports at the address of its hostname', async () => {
          const front = await inside(manager, `${project.setting.name}_front`);
          await front.sees({ 'address fixed.': `10.${project.setting.digits}.0.2` });
          await OUTSIDE.sees({ [`page ${manager.address} ${port(3)}`]: 'ok' });
          await worker.view.sees({ [`page 127.0.0.1 ${port(4)}`]: 'ok' });
        });

        const back = (): string => `${project.setting.name}_back`;
        const update = async (keys: object): Promise<void> => {
          await project.write([proxied(keys)]);
          succeeded(await project.deploy('--yes --detach'));
        };
        /** Waits until nginx answers with the page of a new task on this node. */
        const showsNewTask = async (node: OurMachine): Promise<void> => {
          await eventually(async () => {
            const page = await (await inside(node, back())).output('page 127.0.0.1');
            expect(page).toMatch(/^[\da-f-]{36}$/);
            expect(pages).not.toContain(page);
            pages.push(page);
          }, HEAVY);
          await frontShows(pages.at(-1) ?? '');
        };

        it('keeps the backend reachable through an update and a crash', LONG, async () => {
          await update({ ...on('w1', { restart_policy: { delay: '1s' } }), command: OWN_PAGE });
          await showsNewTask(worker);
          await updateCompleted(manager.docker, back(), HEAVY);
          await worker.engine.ok(['kill', ...(await containersOf(worker.engine, back())).map(({ ID }) => ID)]);
          await showsNewTask(worker);
        });

        it('keeps it reachable when it gets a load balancer, and when it loses it', LONG, async () => {
          await update({ ...on('m1', { update_config: { order: 'start-first' } }), command: OWN_PAGE });
          await showsNewTask(manager);
          await update({ ...on('w1'), command: OWN_PAGE });
          await showsNewTask(worker);
        });

        it('leads to the replacement of a task that goes on running on a lost node', LONG, async () => {
          const old = await inside(worker, back());
          // The node then knows the task from its database. The update shows that its agent is at work again.
          await worker.swarmd.stop();
          await worker.swarmd.start();
          await manager.docker.ok(words(`service update --force --quiet ${project.setting.name}_fixed`), HEAVY);
          await worker.swarmd.stop();
          await manager.docker.ok(words('node rm --force w1'));
          await manager.docker.ok(words(`service update --detach --constraint-rm node.hostname==w1 ${back()}`));
          await showsNewTask(manager);
          await old.sees({ 'page 127.0.0.1': pages.at(-2) ?? '', 'ip -o -4 address | grep -c " 10\\."': '0' });
        });
      });
    });
  },
);

function succeeded({ code, stdout, stderr }: CommandResult): void {
  expect(code, stdout + stderr).toBe(0);
}
