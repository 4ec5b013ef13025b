import { symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { Host } from '../../support/traffic/host.js';
import { waitFor } from '../../support/lab/wait.js';

/** Only the worker has it, and nothing listens at its registry. */
const IMAGE = '127.0.0.1:1/store:1';
const PLAIN = '-q --no-resolve-image --stop-signal KILL --update-monitor 1s -l com.docker.stack.namespace=plain';
const FILE = '/srv/data/file';
const SERVICES = ['notes_old', 'notes_new'];

requires({ ...MACHINES, newestClients: true, earlierRelease: true })(
  "an image's VOLUME that the manager does not know",
  () => {
    const lab = useLab();
    let m1: Host;
    let w1: Host;
    let directory: string;
    let bound: string;

    async function control(line: string, program = SWARMCTL): Promise<string> {
      const env = {
        PATH: `${directory}:${process.env['PATH']}`,
        DOCKER_CONFIG: directory,
        DOCKER_HOST: `unix://${m1.swarmd.socketPath}`,
        SWARM_SOCKET: m1.swarmd.controlSocket,
      };
      const { code, stdout, stderr } = await runCommand(program, words(line), { env, timeoutMs: HEAVY.timeoutMs });
      if (!line.includes('doctor')) expect(code, stdout + stderr).toBe(0);
      return stdout + stderr;
    }

    async function deploy(version: number, earlierProgram?: string): Promise<string> {
      const old = {
        image: IMAGE,
        command: ['sleep', `${9_000 + version}`],
        restart: 'always',
        stop_signal: 'SIGKILL',
        network_mode: 'host',
        deploy: { update_config: { monitor: '1s' } },
      };
      const placement = { constraints: ['node.role==worker'] };
      const added = { new: { ...old, volumes: [`${bound}:/srv`], deploy: { ...old.deploy, placement } } };
      await writeFile(
        `${directory}/compose.yaml`,
        JSON.stringify({ services: { old, ...(!earlierProgram && added) } }),
      );
      return control(`stack deploy notes --yes --file ${directory}/compose.yaml`, earlierProgram);
    }

    const containerOf = (service: string, { docker } = w1): Promise<string> =>
      waitFor(`${service} to run`, async () => (await docker.ok(words(`ps -q -f name=${service}`))) || false, HEAVY);
    const inTask = async (service: string, script: string, host = w1): Promise<string> =>
      host.docker.ok(['exec', await containerOf(service, host), 'sh', '-c', script]);
    const files = () => Promise.all(SERVICES.map((service) => inTask(service, `cat ${FILE}`)));
    const volumes = async () => (await w1.docker.ok(words('volume ls -q'))).split('\n').filter(Boolean).sort();
    const createImage = async ({ docker }: Host) =>
      docker.ok(['commit', '--change', 'VOLUME /srv/data', await docker.ok(words('create busybox true')), IMAGE]);

    beforeAll(async () => {
      const [network, earlier] = [await lab.network(), await installEarlier(lab)];
      m1 = await Host.start(lab, 'm1', await network.namespace(), earlier);
      w1 = await Host.start(lab, 'w1', await network.namespace(), earlier);
      await createImage(w1);
      const { address } = m1.namespace;
      await m1.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain --task-history-limit 1`));
      await w1.docker.ok(
        words(`swarm join --token ${await m1.docker.ok(words('swarm join-token -q worker'))} ${address}`),
      );
      [directory, bound] = [lab.makeDirectory(), lab.makeDirectory()];
      await symlink(NEWEST_CLI, `${directory}/docker`);
      await writeFile(`${directory}/config.json`, JSON.stringify({ cliPluginsExtraDirs: [NEWEST_PLUGINS] }));
      await deploy(1, earlier.replace(/swarmd$/, 'swarmctl'));
      await inTask('notes_old', `echo notes_old >${FILE}`);
    }, HEAVY.timeoutMs);

    it('stays recorded in an upgrade and in a new service, and replaces no task', async () => {
      const container = await containerOf('notes_old');
      for (const host of [w1, m1]) {
        await host.swarmd.stop();
        host.install(SWARMD);
        await host.swarmd.start();
      }
      await waitFor('the record', async () => (await control('data ls')).includes('notes_old'), HEAVY);
      expect(await deploy(1)).toContain('as revision 2');
      await inTask('notes_new', `echo notes_new >${FILE}`);
      const before = await w1.containers();
      expect(await deploy(1)).not.toMatch(/gets an empty|revision 3/);
      expect([await containerOf('notes_old'), await w1.containers()]).toEqual([container, before]);
      expect((await control('data ls -q')).match(/^\w+$/gm)).toEqual(await volumes());
    });

    it('leaves a service of the docker command as on stock', async () => {
      await m1.docker.ok(words(`service create --name plain_db ${PLAIN} ${IMAGE} sleep 9999`));
      await inTask('plain_db', `touch ${FILE}`);
      await m1.docker.ok(words('service update -q --force plain_db'));
      expect(await inTask('plain_db', 'ls /srv/data')).toBe('');
      await m1.docker.ok(words('service rm plain_db'));
      await waitFor('its volumes to go', async () => (await volumes()).length === SERVICES.length);
    });

    it('is kept once a running service gets the label, and gets only one database server', async () => {
      await m1.docker.ok(
        words(`service create --name plain_pg ${PLAIN} --mount src=logs,dst=/logs ${IMAGE} sleep 9999`),
      );
      await inTask('plain_pg', 'cd /srv/data; mkdir base global; echo 17 >PG_VERSION');
      const container = await containerOf('plain_pg');
      await m1.docker.ok(words('service update -d --label-add com.swarmkit.data.keep=true plain_pg'));
      const isRecorded = async () =>
        (await control('data ls -q')).match(/^[\da-f]{64}$/gm)?.length === SERVICES.length + 1;
      await waitFor('the record', isRecorded);
      expect(await containerOf('plain_pg')).toBe(container);
      const since = new Date().toISOString();
      await m1.docker.ok(words('service update -q --force --update-order start-first plain_pg'));
      expect(await inTask('plain_pg', 'cat /srv/data/PG_VERSION')).toBe('17');
      const events = `events --since ${since} --until 0s -f event=die -f event=start --format {{.Action}}`;
      expect(await w1.docker.ok(words(events))).toBe('die\nstart');
      await control('stack rm --volumes --yes plain');
      await w1.docker.ok(words('volume rm logs'));
    });

    it('survives the removal of its container, a prune, a deployment and a rollback', async () => {
      await m1.docker.ok(words('service scale -d notes_old=0 notes_new=0'));
      await waitFor('the containers to go', async () => (await w1.docker.ok(words('ps -aq -f name=notes'))) === '');
      await w1.docker.ok(words('volume prune --force'));
      await deploy(2);
      expect(await files()).toEqual(SERVICES);
      await control('stack rollback notes --to 2 --yes');
      expect(await files()).toEqual(SERVICES);
    });

    it('makes the next task wait for its node, and survives the reboot', async () => {
      await createImage(m1);
      await control('node activate m1');
      await w1.cutPower();
      const waits = async () =>
        (await m1.docker.ok(words('service ps --no-trunc notes_old'))).includes('which is down');
      await waitFor('the task to wait', waits, HEAVY);
      await w1.boot();
      expect(await files()).toEqual(SERVICES);
    });

    it('can be moved, outlasts its stack, and goes with stack rm --volumes', async () => {
      const format = '{{(index .Spec.TaskTemplate.ContainerSpec.Mounts 0).Source}}';
      await control(`data move ${await m1.docker.ok(['service', 'inspect', '-f', format, 'notes_old'])} --to m1`);
      await control('stack rm notes');
      await deploy(3);
      expect([await inTask('notes_old', `cat ${FILE}`, m1), await inTask('notes_new', `cat ${FILE}`)]).toEqual(
        SERVICES,
      );
      await control('stack rm --volumes --yes notes');
      expect([await volumes(), await m1.docker.ok(words('volume ls -q'))]).toEqual([[], '']);
    });

    it("is kept without a label if the image's own command is a database server", async () => {
      const [image, row] = ['127.0.0.1:1/own:1', '/var/lib/postgresql/data/row'];
      const changes = ['VOLUME /var/lib/postgresql/data', 'CMD ["sh", "-c", "sleep 9999; postgres"]'];
      const container = await w1.docker.ok(words('create busybox true'));
      await w1.docker.ok(['commit', ...changes.flatMap((change) => ['--change', change]), container, image]);
      const flags = '-q --no-resolve-image --stop-signal KILL --update-monitor 1s --constraint node.role==worker';
      await m1.docker.ok(words(`service create --name bare ${flags} --env POSTGRES_PASSWORD=a ${image}`));
      await inTask('bare', `echo 7 >${row}`);
      const first = await containerOf('bare');
      await m1.docker.ok(words('service update -q --env-add TZ=UTC bare'));
      expect([await inTask('bare', `cat ${row}`), (await containerOf('bare')) === first]).toEqual(['7', false]);
      expect(await m1.docker.ok(words('service inspect bare'))).not.toMatch(/Mounts|NODE\.id/);
    });
  },
);
