import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, expect } from 'vitest';

import { NumberWriter, RestoreProject, type Numbers } from '../../support/backups/restore-project.js';
import { words } from '../../support/engines/docker-cli.js';
import { startResticServer, type ResticServer } from '../../support/images/restic-image.js';
import { MACHINES } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { requires } from '../../support/runner/requirements.js';
import { Host } from '../../support/traffic/host.js';

const POLLING = { timeout: 60_000, interval: 1_000 };

requires({ ...MACHINES, newestClients: true, redis: true, restic: true })('a database without a backup label', () => {
  const lab = useLab();
  const step = useSteps();
  const safe = lab.makeDirectory();
  let host: Host;
  let storage: ResticServer;
  let project: RestoreProject;
  let backedUp: Numbers;

  const swarmctl = (command: string, code = 0) => project.swarmctl(host.swarmd, command, code);
  const services = () => host.docker.ok(words('service ls --format {{.Name}}'));
  const container = () => host.docker.ok(words('ps --quiet --filter name=shop_redis.1'));

  async function deployWith(labels: object, code = 0): Promise<string> {
    const path = `${project.directory}/compose.yaml`;
    const file = JSON.parse(await readFile(path, 'utf8')) as object;
    await writeFile(path, JSON.stringify({ ...file, volumes: { redis: { labels } } }));
    return swarmctl('stack deploy shop --yes', code);
  }

  /** Writes some more rows, and returns all that the database then has. */
  async function writeFrom(first: number): Promise<Numbers> {
    const writer = new NumberWriter(host.namespace.address, project.stores, first);
    try {
      await writer.written();
    } finally {
      await writer[Symbol.asyncDispose]();
    }
    return writer.read();
  }

  beforeAll(async () => {
    const network = await lab.network();
    storage = await startResticServer(network.address);
    await writeFile(`${safe}/restic.env`, `RESTIC_REPOSITORY=${storage.url}\nRESTIC_PASSWORD=sesame\n`);
    host = await Host.start(lab, 'm1', await network.namespace(), SWARMD);
    project = await RestoreProject.write(lab, undefined, ['redis']);
    await project.importImages(lab, [host.docker]);
    await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
  }, STEP_TIMEOUT_MS);

  afterAll(() => storage?.[Symbol.dispose]());

  step('gets a job from the repository of the swarm, and keeps running', async () => {
    await swarmctl(`cluster backup --to ${safe}/restic.env --recovery-file ${safe}/recovery`);
    expect(await deployWith({ 'com.swarmkit.backups': '@daily' }, 1)).toContain('no such label');
    await deployWith({});
    const before = await container();
    backedUp = await writeFrom(1);
    await expect.poll(services, POLLING).toContain('shop_redis-default-backup');
    expect(await swarmctl('data backup --stack shop')).toContain('shop_redis is backed up');
    expect(await container()).toBe(before);
  });

  step('gets its rows back', async () => {
    const later = await writeFrom(1_000);
    expect(later.redis?.length).toBeGreaterThan(backedUp.redis?.length ?? Infinity);
    await swarmctl('data restore shop_redis --yes');
    expect((await writeFrom(2_000)).redis?.filter((row) => row < 2_000)).toEqual(backedUp.redis);
  });

  step('loses its job by the label off, without a restart', async () => {
    const before = await container();
    await deployWith({ 'com.swarmkit.backup': 'off' });
    await expect.poll(services, POLLING).toBe('shop_redis');
    expect(await container()).toBe(before);
  });
});
