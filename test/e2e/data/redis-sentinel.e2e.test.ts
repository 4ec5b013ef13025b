import { copyFile, writeFile } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { RestoreProject } from '../../support/backups/restore-project.js';
import { words } from '../../support/engines/docker-cli.js';
import { importDatabase } from '../../support/images/database-images.js';
import { MACHINES } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { requires } from '../../support/runner/requirements.js';
import { Host } from '../../support/traffic/host.js';

const EXAMPLE = new URL('../../../examples/redis-ha/', import.meta.url);
const POLLING = { timeout: 120_000, interval: 2_000 };

const PRIMARY = 'timeout 2 redis-cli -h sentinel -p 26379 sentinel get-master-addr-by-name db | head -n 1';

/** Keeps writing to one server until that fails, as a client with an open connection does, and notes what it was told. */
const WRITER = {
  image: 'redis:8',
  stop_grace_period: '1s',
  deploy: { placement: { constraints: ['node.role==manager'] } },
  command: [
    'sh',
    '-c',
    `n=0; while sleep 0.5; do primary=$(${PRIMARY})
      while n=$((n + 1)); [ "$(timeout 5 redis-cli -h "$primary" sadd numbers $n)" = 1 ]; do
        echo $n $primary >>/tmp/acknowledged; sleep 0.1
      done
    done`.replaceAll('$', () => '$$'),
  ],
};

requires({ ...MACHINES, newestClients: true, redis: true })('the example of Redis with Sentinel', () => {
  const lab = useLab();
  const step = useSteps();
  let manager: Host;
  let project: RestoreProject;

  async function deploy(redis: object): Promise<string> {
    const file = { services: { redis, writer: WRITER } };
    await writeFile(`${project.directory}/compose.override.yaml`, JSON.stringify(file));
    return project.swarmctl(manager.swarmd, 'stack deploy shop --yes');
  }

  async function inWriter(script: string): Promise<readonly string[]> {
    const id = await manager.docker.ok(words('ps --quiet --filter name=shop_writer'));
    return (await manager.docker.ok(['exec', id, 'sh', '-c', script])).split('\n');
  }
  const acknowledged = async () => (await inWriter('cat /tmp/acknowledged')).map((line) => line.split(' '));
  const countAcknowledged = async () => (await acknowledged()).length;

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
    const hosts = await Promise.all([start('m1'), start('w1'), start('w2')]);
    [manager] = hosts;
    const engines = hosts.map(({ docker }) => docker);
    await importDatabase('redis:8', lab.makeDirectory(), engines);
    project = await RestoreProject.withFile(lab, {});
    for (const name of ['compose.yaml', 'member.sh'])
      await copyFile(new URL(name, EXAMPLE), `${project.directory}/${name}`);
    const { address } = manager.namespace;
    await manager.docker.ok(words(`swarm init --advertise-addr ${address}`));
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    for (const engine of engines.slice(1)) await engine.ok(words(`swarm join --token ${token} ${address}:2377`));
    for (const name of ['w1', 'w2']) await nodeIs(manager.docker, name, 'Ready');
  }, STEP_TIMEOUT_MS);

  step('takes writes', async () => {
    await deploy({});
    await expect.poll(countAcknowledged, POLLING).toBeGreaterThan(10);
  });

  step('keeps every acknowledged write through a rolling update', async () => {
    await deploy({ environment: { VERSION: '2' } });
    await expect.poll(countAcknowledged, POLLING).toBeGreaterThan((await countAcknowledged()) + 10);
    const written = await acknowledged();
    const stored = new Set(await inWriter(`redis-cli -h "$(${PRIMARY})" smembers numbers`));
    expect(written.filter(([number = '']) => !stored.has(number))).toEqual([]);
    expect(new Set(written.map(([, primary]) => primary)).size).toBeGreaterThan(1);
  });
});
