import { mkdir, symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { homeWith } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { importRestic, startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { nodeIs, runningTasks, SHORT_HEARTBEAT } from '../../support/lab/swarm.js';
import { SWARMCTL, swarmctl } from '../../support/lab/swarmctl.js';
import { COMPOSE_5, requires } from '../../support/runner/requirements.js';

const LONG = { timeout: 300_000 };
const POLLING = { timeout: 90_000, interval: 500 };

const QUICK = { update_config: { monitor: '1ms' }, restart_policy: { delay: '100ms' } };
const APP = { image: 'busybox', command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'], deploy: QUICK };

function spread(replicas: number, data: object = {}, target = '/data'): object {
  const deploy = { ...QUICK, replicas, placement: { max_replicas_per_node: 1 } };
  return { services: { app: { ...APP, volumes: [`data:${target}`], deploy } }, volumes: { data } };
}

function withFolder(folders?: object): object {
  return { services: { app: { ...APP, volumes: ['./data:/data'] } }, 'x-swarmkit-folders': folders };
}

const NEEDED = { ...MACHINES, newestClients: true, compose5: true, restic: true };

requires(NEEDED)('tasks that could start on an empty or older copy', () => {
  const lab = useLab();
  let [m1, w1, w2] = [] as unknown as [OurMachine, OurMachine, OurMachine];
  let home: string;
  let repository: ResticServer;

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string) => addSwarmd(lab, await startMachine(lab, network, name));
    [m1, w1, w2, home] = await Promise.all([start('m1'), start('w1'), start('w2'), homeWith(lab, COMPOSE_5)]);
    repository = await startResticServer(network.address);
    await importRestic(lab.makeDirectory(), [m1.engine, w1.engine, w2.engine]);
    await m1.docker.ok([...words(`swarm init --advertise-addr ${m1.address}`), ...SHORT_HEARTBEAT]);
    const token = await m1.docker.ok(words('swarm join-token --quiet worker'));
    for (const worker of [w1, w2]) await worker.docker.ok(words(`swarm join --token ${token} ${m1.address}:2377`));
    for (const name of ['w1', 'w2']) await nodeIs(m1.docker, name, 'Ready');
    await run(home, `docker context create prod --docker host=unix://${m1.swarmd.socketPath}`);
    return () => repository[Symbol.dispose]();
  }, LONG.timeout);

  /** Runs a command on the manager as a shell does after `cd`, and returns its output in one line. */
  async function run(cwd: string, line: string, wanted = 0): Promise<string> {
    const [program = '', ...args] = words(line);
    const env = {
      PWD: cwd,
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${m1.swarmd.socketPath}`,
      SWARM_SOCKET: m1.swarmd.controlSocket,
    };
    const command = program === 'swarmctl' ? SWARMCTL : program;
    const { code, stdout, stderr } = await runCommand(command, args, { cwd, env, timeoutMs: LONG.timeout / 2 });
    expect(code, stdout + stderr).toBe(wanted);
    return (stdout + stderr).replaceAll(/\s+/g, ' ');
  }

  async function checkout(file: object, directory = lab.makeDirectory()): Promise<string> {
    await mkdir(`${directory}/data`, { recursive: true });
    await writeFile(`${directory}/compose.yaml`, JSON.stringify(file));
    return directory;
  }

  const inTask = (task: string, script: string) => swarmctl(m1.swarmd, [...words(`task exec ${task} sh -c`), script]);
  const machineNamed = (name: string | undefined) => ({ m1, w1, w2 })[name ?? ''] as OurMachine;
  const nodesOf = async (service: string) =>
    (await runningTasks(m1.docker, service)).toSorted((a, b) => a.Name.localeCompare(b.Name)).map(({ Node }) => Node);
  const fill = ({ engine }: OurMachine, volume: string) =>
    engine.ok([
      ...words(`run --rm --network none --volume ${volume}:/data busybox sh -c`),
      `echo row >/data/${volume}`,
    ]);

  it('stay with the first copy when a spread service is scaled up and down', LONG, async () => {
    await run(await checkout(spread(1)), 'swarmctl stack deploy kv --yes');
    await inTask('kv_app.1', 'touch /data/first');
    const [crashed] = await runningTasks(m1.docker, 'kv_app');
    const { engine } = machineNamed(crashed?.Node);
    await engine.ok(['kill', await engine.ok(words('ps --quiet --filter name=kv_app'))]);
    const restarted = async () => (await runningTasks(m1.docker, 'kv_app')).filter(({ ID }) => ID !== crashed?.ID);
    await expect.poll(restarted, POLLING).toHaveLength(1);

    // Only the first of the copies needs a name.
    const ids = printedIds(await run(home, 'docker service scale kv_app=2', 1));
    for (const [program, flags] of Object.entries({ swarmctl: `--lose ${ids}`, docker: '' })) {
      expect(await run(home, `${program} service scale kv_app=2 ${flags}`)).toContain(
        'have the files of volume kv_data',
      );
      await inTask('kv_app.2', `touch /data/${program}`);
      const [first, second] = await nodesOf('kv_app');
      expect(await run(home, `${program} service scale kv_app=1`)).toContain(`kv_data on ${second} has`);
      await expect.poll(() => nodesOf('kv_app'), POLLING).toEqual([first]);
      expect(await inTask('kv_app.1', 'ls /data')).toBe('first\n');
      expect(await run(home, 'swarmctl data ls')).toMatch(new RegExp(`kv_data ${first} .* kv_data ${second} `));
    }
    await run(home, 'swarmctl service scale kv_app=2');
    expect(await inTask('kv_app.2', 'ls /data')).toBe('docker\nswarmctl\n');
    await run(home, 'swarmctl stack rm kv --volumes --yes');
  });

  it('find the volumes that the nodes have without a record', LONG, async () => {
    await Promise.all([fill(w2, 'jobs-1'), fill(m1, 'jobs-2'), fill(w1, 'jobs-3'), fill(w2, 'one_data')]);
    await run(await checkout(spread(2, { name: 'jobs-{{.Task.Slot}}' })), 'swarmctl stack deploy jobs --yes');
    await run(home, 'docker service scale jobs_app=3');
    for (const slot of [1, 2, 3]) expect(await inTask(`jobs_app.${slot}`, 'ls /data')).toBe(`jobs-${slot}\n`);
    await run(await checkout(spread(1)), 'swarmctl stack deploy one --yes');
    expect(await inTask('one_app.1', 'ls /data')).toBe('one_data\n');
    await Promise.all(['jobs', 'one'].map((stack) => run(home, `swarmctl stack rm ${stack}`)));
  });

  it('get no outdated directory after their stack is renamed', LONG, async () => {
    const server = await checkout(withFolder());
    await run(server, 'swarmctl stack deploy shop --yes');
    await inTask('shop_app.1', 'touch /data/before');
    await run(home, 'swarmctl data move shop_folder.data --to w1');
    await inTask('shop_app.1', 'touch /data/after');
    await run(home, 'swarmctl stack rm shop');
    const refusal = await run(server, 'swarmctl stack deploy store --yes', 1);
    expect(refusal).toContain(`${server}/data on m1 is outdated`);
    expect(refusal).toContain('{ ./data: { name: shop_folder.data } }');
    await checkout(withFolder({ './data': { name: 'shop_folder.data' } }), server);
    await run(server, 'swarmctl stack deploy store --yes');
    expect(await inTask('store_app.1', 'ls /data')).toBe('after\nbefore\n');
    await run(home, 'swarmctl stack rm store');
  });

  it('get the same folder behind a symbolic link as from a clone', LONG, async () => {
    const base = lab.makeDirectory();
    const file = withFolder({ './data': { send: 'never' }, './typo': { send: 'once' } });
    await checkout(file, `${base}/disk/code/blog`);
    await writeFile(`${base}/disk/code/blog/data/private`, 'stays here');
    await symlink('disk/code', `${base}/code`);
    const said = await run(`${base}/code/blog`, 'swarmctl --context prod stack deploy blog --yes');
    expect(said).toContain('x-swarmkit-folders../typo: it has no effect');
    await inTask('blog_app.1', 'touch /data/row');
    expect(await run(await checkout(file), 'swarmctl --context prod stack deploy blog --yes')).not.toContain('EMPTY');
    expect(await inTask('blog_app.1', 'ls /data')).toBe('row\n');

    // Earlier releases have given the folder this volume.
    const misnamed = 'old_folder...--..--..--code--blog--data';
    await run(
      await checkout(withFolder({ './data': { name: misnamed } })),
      'swarmctl --context prod stack deploy old --yes',
    );
    await inTask('old_app.1', 'touch /data/row');
    for (const directory of [`${base}/code/blog`, await checkout(file)]) {
      expect(await run(directory, 'swarmctl --context prod stack deploy old --yes', 1)).toContain(`name: ${misnamed}`);
      expect(await inTask('old_app.1', 'ls /data')).toBe('row\n');
    }
    await Promise.all(['blog', 'old'].map((stack) => run(home, `swarmctl stack rm ${stack}`)));
  });

  it('keep their backups when they are scaled down while a node is down', LONG, async () => {
    const labels = { 'com.swarmkit.backup': '0 0 29 2 *', 'com.swarmkit.backup.test': 'off' };
    // With the path of the removed stacks, it would look like one of them under a new name.
    const file = (replicas: number) => spread(replicas, { name: 'spool-{{.Task.Slot}}', labels }, '/spool');
    await Promise.all([fill(w2, 'spool-1'), fill(m1, 'spool-2'), fill(w1, 'spool-3')]);
    const directory = await checkout(file(3));
    await writeFile(`${directory}/restic.env`, `RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD=secret\n`);
    await run(directory, 'swarmctl stack deploy mail --yes');
    await w2.swarmd.stop();
    await nodeIs(m1.docker, 'w2', 'Down');
    await run(await checkout(file(2), directory), 'swarmctl stack deploy mail --yes --prune --detach');
    await w2.swarmd.start();
    await expect.poll(() => nodesOf('mail_app'), POLLING).toEqual(['w2', 'm1']);
    expect((await run(home, 'swarmctl data backup --stack mail')).match(/spool-\d is backed up/g)).toHaveLength(2);

    expect(await run(home, 'swarmctl service scale mail_app=3')).toContain('spool-3, which no job backs up');
    expect(await run(home, 'swarmctl data backup --stack mail')).toContain('no job backs up spool-3');
  });
});
