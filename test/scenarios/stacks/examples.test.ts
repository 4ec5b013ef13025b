// The daily work with each example needs no name for a loss. No command here gets one.
import { expect, it } from 'vitest';

import { serviceNameOf } from '../../../src/api/index.js';
import { mapValues } from '../../../src/features/compose/model/project.js';
import { isUp } from '../../../src/manager/orchestrator/task.js';
import { by } from '../../../src/store/index.js';
import { runDocker } from '../data/docker.js';
import { LAPTOP_DIRECTORY, type ComposeFile } from '../takeovers/project.js';
import { ComposeSwarm } from '../takeovers/swarm.js';
import { exampleFile, exampleText } from './examples.js';

/** With a fourth node, a group of three has room for a drain. */
const NODES = ['m1', 'w2', 'w3', 'w4'];

async function start(): Promise<ComposeSwarm> {
  const swarm = new ComposeSwarm();
  swarm.hasRegistry = true;
  swarm.script = (task) => (serviceNameOf(task).endsWith('_migrate') ? { runMs: 1_000 } : {});
  return swarm.start(NODES);
}

/** The file with a new patch release of every image. */
function released(file: ComposeFile): ComposeFile {
  return { ...file, services: mapValues(file.services, (service) => ({ ...service, image: `${service.image}.1` })) };
}

/** Scales a service up and down, and drains each worker in turn. */
async function scaleAndDrain(swarm: ComposeSwarm, service: string, replicas: readonly number[]): Promise<void> {
  for (const count of replicas) await swarm.succeed(`service scale shop_${service}=${count}`);
  for (const node of NODES.slice(1)) {
    await swarm.succeed(`node drain ${node} --move-data --yes`);
    const tasks = swarm.cluster.view((tx) => tx.find('task', by.node(swarm.machine(node).nodeId)));
    expect(tasks.filter(isUp).map(serviceNameOf)).toEqual([]);
    await swarm.succeed(`node activate ${node}`);
  }
}

it.each([
  ['shop', 'web', [3, 1]],
  ['shop-ha', 'web', [4, 2]],
  ['redis-ha', 'redis', [4, 3]],
])(
  'the project %s is released, rolled back, scaled and drained',
  { timeout: 120_000 },
  async (name, service, counts) => {
    const swarm = await start();
    await swarm.succeed('proxy enable --acme-directory none --detach');
    const script = `${LAPTOP_DIRECTORY}/member.sh`;
    swarm.shell.files.set(script, exampleText('redis-ha/member.sh'));
    const first = {
      ...exampleFile(`${name}/compose.yaml`),
      configs: { member: { name: 'shop_member', file: script } },
    };
    for (const file of [first, released(first)])
      await swarm.succeed(`stack deploy shop --yes --file ${swarm.checkOut({ file, tracked: ['member.sh'] })}`);
    await swarm.succeed('stack rollback shop');
    await scaleAndDrain(swarm, service, counts);
  },
);

it.each([
  ['stack.yml', 'web', [3, 1]],
  ['https/stack.yml', 'whoami', [2, 1]],
])('the stack file %s is released, rolled back, scaled and drained', async (path, service, counts) => {
  const swarm = await start();
  const first = exampleFile(path);
  for (const file of [first, released(first)]) {
    const deployed = runDocker(swarm.shell.api, ['stack', 'deploy', 'shop'], JSON.stringify(file));
    expect(await swarm.cluster.wait(deployed)).toMatchObject({ code: 0, err: '' });
    await swarm.cluster.step(30_000);
  }
  for (const name of Object.keys(first.services)) await swarm.succeed(`service rollback shop_${name}`);
  await scaleAndDrain(swarm, service, counts);
});
