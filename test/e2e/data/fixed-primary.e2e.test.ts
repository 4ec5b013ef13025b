import { writeFile } from 'node:fs/promises';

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

const POLLING = { timeout: 90_000, interval: 2_000 };
const MEMBERS = ['r1', 'r2', 'r3'];

/** Each member runs on the node of its own name. */
function fileWith(primary: string): object {
  const member = (name: string) => ({
    image: 'redis:8',
    command: words(
      `--appendonly yes --repl-diskless-sync-delay 0${name === primary ? '' : ` --replicaof ${primary} 6379`}`,
    ),
    healthcheck: { test: 'redis-cli ping', interval: '2s', timeout: '20s', retries: 30 },
    volumes: [`${name}:/data`],
    deploy: { labels: { 'com.swarmkit.member-of': 'redis' }, placement: { constraints: [`node.hostname==${name}`] } },
  });
  return {
    services: Object.fromEntries(MEMBERS.map((name) => [name, member(name)])),
    volumes: Object.fromEntries(MEMBERS.map((name) => [name, {}])),
  };
}

requires({ ...MACHINES, newestClients: true, redis: true })('a group with a fixed primary', () => {
  const lab = useLab();
  const step = useSteps();
  let hosts: readonly [Host, Host, Host];
  let project: RestoreProject;
  const control = (command: string, code = 0) => project.swarmctl(hosts[1].swarmd, command, code);

  async function redis({ docker, name }: Host, ...command: string[]): Promise<string> {
    const id = await docker.ok(words(`ps --quiet --filter name=cache_${name}.`));
    return docker.ok(['exec', id, 'redis-cli', ...command]);
  }
  const keysOf = (some: readonly Host[]) => Promise.all(some.map((host) => redis(host, 'dbsize')));

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
    hosts = await Promise.all([start('r1'), start('r2'), start('r3')]);
    await importDatabase(
      'redis:8',
      lab.makeDirectory(),
      hosts.map(({ docker }) => docker),
    );
    const [first, manager, third] = hosts;
    const { address } = manager.namespace;
    await manager.docker.ok(words(`swarm init --advertise-addr ${address}`));
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    for (const { docker, name } of [first, third]) {
      await docker.ok(words(`swarm join --token ${token} ${address}:2377`));
      await nodeIs(manager.docker, name, 'Ready');
    }
    project = await RestoreProject.withFile(lab, fileWith('r1'));
  }, STEP_TIMEOUT_MS);

  step('copies the keys to its replicas', async () => {
    await control('stack deploy cache --yes');
    await redis(hosts[0], 'eval', "for key = 1, 500 do redis.call('set', key, key) end", '0');
    await expect.poll(() => keysOf(hosts), POLLING).toEqual(['500', '500', '500']);
  });

  step("keeps them when the primary's volume is lost, and warns before an empty start", async () => {
    const [{ docker }, ...replicas] = hosts;
    await control('service scale cache_r1=0 --yes');
    await docker.ok(words('container prune --force'));
    await expect.poll(() => docker.ok(words('volume rm cache_r1')), POLLING).toBe('cache_r1');
    await control('service scale cache_r1=1 --yes --detach');
    await expect
      .poll(() => control('cluster doctor --verbose', 1), POLLING)
      .toContain('make another member the primary');
    const refused = await control('data restore --stack cache --yes --verbose', 1);
    expect(refused).toContain('--allow-empty');
    expect(refused).toContain('cache_r2 on r2 LOSES its data too if the member with cache_r1 is the primary');
    expect(await keysOf(replicas)).toEqual(['500', '500']);
  });

  step('refills that member once another is the primary', async () => {
    await writeFile(`${project.directory}/compose.yaml`, JSON.stringify(fileWith('r2')));
    await redis(hosts[1], ...words('replicaof no one'));
    await redis(hosts[2], ...words('replicaof r2 6379'));
    await control('stack deploy cache r1 --yes --detach');
    await control('data restore --stack cache --yes --allow-empty');
    await expect.poll(() => keysOf(hosts), POLLING).toEqual(['500', '500', '500']);
  });
});
