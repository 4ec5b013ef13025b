import { writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { isStandbyName } from '../../../src/features/data/model/restore-volumes.js';
import { words } from '../../support/engines/docker-cli.js';
import { addSwarmd, joinWorker, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { converged, nodeIs, SHORT_HEARTBEAT, tasksOf } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';
import { NEWEST_CLI, requires } from '../../support/runner/requirements.js';

const LONG = { timeout: 420_000 };
const WAIT_LIMIT = { timeoutMs: 120_000 };

/** Each task adds the row `version` to its volume. */
function stackFile(version: number): string {
  const db = {
    image: 'busybox',
    command: ['sh', '-c', `trap exit TERM; echo ${version} >>/data/rows; sleep 9999 & wait`],
    networks: ['host'],
    volumes: ['pg:/data'],
    deploy: { restart_policy: { delay: '0s' } },
  };
  return JSON.stringify({
    version: '3.8',
    services: { db },
    networks: { host: { external: true } },
    volumes: { pg: {} },
  });
}

requires({ ...MACHINES, newestClients: true })('the volumes of a stack file without labels', () => {
  const lab = useLab();
  let m1: OurMachine;
  let w1: OurMachine;

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string): Promise<OurMachine> => addSwarmd(lab, await startMachine(lab, network, name));
    [m1, w1] = await Promise.all([start('m1'), start('w1')]);
    await m1.docker.ok([...words(`swarm init --advertise-addr ${m1.address}`), ...SHORT_HEARTBEAT]);
    await joinWorker(m1, w1);
  }, LONG.timeout);

  const volumesOn = async ({ engine }: OurMachine) =>
    (await engine.lines(words('volume ls --quiet'))).filter((name) => !isStandbyName(name));
  const rowsOn = ({ engine }: OurMachine) =>
    engine.lines(words('run --rm --network none --volume shop_pg:/data busybox cat /data/rows'));
  const setAvailability = (node: string, to: string) => m1.docker.ok(words(`node update --availability ${to} ${node}`));
  const waitsFor = (service: string, reason: string) =>
    waitFor(
      `a task to wait, because ${reason}`,
      async () => (await tasksOf(m1.docker, service)).some(({ Error }) => Error.includes(reason)),
      WAIT_LIMIT,
    );

  async function deploy(version: number): Promise<void> {
    const path = `${lab.makeDirectory()}/stack.json`;
    await writeFile(path, stackFile(version));
    await m1.docker.ok(words(`stack deploy --resolve-image never --compose-file ${path} shop`));
    await converged(m1.docker, 'shop_db', 1, WAIT_LIMIT);
    await waitFor(`row ${version}`, async () => (await rowsOn(w1).catch(() => [])).at(-1) === `${version}`, WAIT_LIMIT);
  }

  it('keep their task through updates, a drain and the loss of its node', LONG, async () => {
    await setAvailability('m1', 'pause');
    await deploy(1);
    await setAvailability('m1', 'active');
    await deploy(2);

    await setAvailability('w1', 'drain');
    await waitsFor('shop_db', 'its volume shop_pg is on w1, which is drained');
    await setAvailability('w1', 'active');
    await converged(m1.docker, 'shop_db', 1, WAIT_LIMIT);

    await w1.swarmd.kill();
    await nodeIs(m1.docker, 'w1', 'Down', WAIT_LIMIT);
    await waitsFor('shop_db', 'its volume shop_pg is on w1, which is down');
    await w1.swarmd.startActive();
    await deploy(3);

    expect([...new Set(await rowsOn(w1))]).toEqual(['1', '2', '3']);
    expect(await volumesOn(m1)).toEqual([]);
    expect(await m1.docker.ok(words('service inspect shop_db'))).not.toContain('NODE.id');
  });

  it('are not created empty if only another node has them with their options', LONG, async () => {
    await m1.engine.ok(words(`volume create -o type=none -o o=bind -o device=${lab.makeDirectory()} media`));
    const flags = '--detach --no-resolve-image --replicas 2 --replicas-max-per-node 1 --mount src=media,dst=/media';
    await m1.docker.ok(words(`service create --name web --network host ${flags} busybox sleep 9999`));
    await waitsFor('web', 'missing external volume media on 1 node');
    expect(await volumesOn(w1)).not.toContain('media');
  });

  it('stay served by a majority of their group after --prune, but not after stack rm', LONG, async () => {
    const path = `${lab.makeDirectory()}/group.json`;
    const labels = { 'com.swarmkit.member-of': 'kv' };
    const member = {
      image: 'busybox',
      command: 'sleep 9999',
      stop_signal: 'SIGKILL',
      networks: ['host'],
      deploy: { labels },
    };
    const write = (services: object) =>
      writeFile(path, JSON.stringify({ version: '3.8', services, networks: { host: { external: true } } }));
    const line = words(`stack deploy --prune --resolve-image never --compose-file ${path} group`);
    for (const docker of [m1.docker, lab.cli(NEWEST_CLI, m1.swarmd)]) {
      await write({ one: member, two: member });
      await docker.ok(line);
      for (const name of ['group_one', 'group_two']) await converged(m1.docker, name, 1, WAIT_LIMIT);
      await write({ one: member });
      expect((await docker.run(line)).stderr).toContain('swarmctl service rm group_two --lose kv.majority@');
      expect(await docker.lines(words('stack services --quiet group'))).toHaveLength(2);
      await docker.ok(words('stack rm group'));
    }
  });
});
