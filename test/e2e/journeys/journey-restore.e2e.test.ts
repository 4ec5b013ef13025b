import { writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, expect } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { CONTAINERD_STORE } from '../../support/engines/dockerd.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { requires } from '../../support/runner/requirements.js';
import { startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { NumberWriter, RestoreProject, type Numbers } from '../../support/backups/restore-project.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';

requires({ ...MACHINES, newestClients: true, postgres: true, restic: true })('a database and uploaded files', () => {
  const lab = useLab();
  const step = useSteps();
  const safe = lab.makeDirectory();
  let [manager, worker, spare] = [] as unknown as [Host, Host, Host];
  let storage: ResticServer;
  let project: RestoreProject;
  let backedUp: Numbers;
  let writers = 0;

  const swarmctl = (command: string) => project.swarmctl(manager.swarmd, command);
  /** Each writer has its own numbers, so none can write what a restore has lost. */
  const startWriter = () => new NumberWriter(manager.namespace.address, project.stores, ++writers * 100_000);

  async function backUpWhileWriting(): Promise<void> {
    await using writer = startWriter();
    const written = await writer.written();
    expect(await writer.missing(written)).toEqual([]);
    backedUp = await writer.read();
    await project.backUp(manager.swarmd, 'shop');
  }

  async function restore(): Promise<void> {
    await swarmctl('data restore --stack shop --yes');
    await using writer = startWriter();
    await writer.written(1);
    expect(await writer.missing(backedUp)).toEqual([]);
  }

  async function destroy(host: Host): Promise<void> {
    await host.cutPower();
    // This stands for the 30 minutes after which the lock of an interrupted restic expires.
    for (const path of storage.files.keys()) if (path.startsWith('/locks/')) storage.files.delete(path);
  }

  beforeAll(async () => {
    const network = await lab.network();
    storage = await startResticServer(network.address);
    await writeFile(`${safe}/restic.env`, `RESTIC_REPOSITORY=${storage.url}\nRESTIC_PASSWORD=sesame\n`);
    const start = async (name: string) =>
      Host.start(lab, name, await network.namespace(), SWARMD, [], CONTAINERD_STORE);
    [manager, worker, spare] = await Promise.all([start('m1'), start('w1'), start('spare')]);
    project = await RestoreProject.write(lab, undefined, ['pg', 'uploads']);
    await project.importImages(lab, [manager.docker, worker.docker, spare.docker]);
    await spare.swarmd.stop();
    const { address } = manager.namespace;
    await manager.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain`));
    // Otherwise lost volumes would get their standby copies.
    await swarmctl('cluster update --standby-traffic 0');
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    await worker.docker.ok(words(`swarm join --token ${token} ${address}:2377`));
    await nodeIs(manager.docker, 'w1', 'Ready');
  }, STEP_TIMEOUT_MS);

  afterAll(() => storage?.[Symbol.dispose]());

  step('are backed up by a label while the application writes', async () => {
    await swarmctl(`cluster backup --to ${safe}/restic.env --recovery-file ${safe}/recovery`);
    await swarmctl('stack deploy shop --yes');
    await swarmctl('node activate m1');
    await backUpWhileWriting();
  });

  step('come back on another node with one command after theirs is lost', async () => {
    await destroy(worker);
    await nodeIs(manager.docker, 'w1', 'Down', HEAVY);
    await restore();
  });

  step('are backed up there too, and so is the swarm', async () => {
    await backUpWhileWriting();
    await swarmctl('cluster backup');
  });

  step('come back on a new server from the recovery file after the whole swarm is lost', async () => {
    await destroy(manager);
    manager = spare;
    const { namespace, swarmd, dockerd, docker } = spare;
    const flags = words(`--state-dir ${swarmd.stateDir} --advertise-addr ${namespace.address}`);
    const { code, stderr } = await runCommand(
      'nsenter',
      [`--net=/run/netns/${namespace.name}`, SWARMD, 'restore', `${safe}/recovery`, ...flags],
      { env: { DOCKER_HOST: `unix://${dockerd.socketPath}` }, ...HEAVY },
    );
    expect(code, stderr).toBe(0);
    await swarmd.startActive();
    await nodeIs(docker, 'spare', 'Ready');
    for (const node of ['m1', 'w1']) await swarmctl(`node rm --force ${node}`);
    await restore();
  });
});
