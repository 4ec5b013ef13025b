import { expect, it } from 'vitest';

import { Deployment_Origin, DeployedService_Change } from '../../../src/api/index.js';
import { deploymentsOf, sortedRevisions } from '../../../src/features/stacks/model/index.js';
import { PRESENT, type Program } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { earlierProgram } from '../releases/earlier-program.js';
import { imageOf, swarm } from '../harness/operated-swarm.js';

const LABELS = '--label com.docker.stack.namespace=shop --label com.swarmkit.stack.on-failure=rollback';

/** A manager whose stack has a good revision. The reboots of `lead` end no task. */
async function shop(program: Program) {
  const operated = await swarm(1, program);
  const { cluster, service } = operated;
  const worker = cluster.addWorker();
  await cluster.wait(worker.life?.node.ready ?? Promise.resolve());
  const flags = `${LABELS} --constraint node.role==worker`;
  for (const name of ['api', 'web']) await service(`create --name ${name} --image v1 ${flags}`);
  await cluster.step(60_000);
  const lead = async (next: Program, seconds = 60): Promise<void> => {
    const { manager } = cluster;
    await cluster.stop(manager);
    manager.program = next;
    cluster.start(manager);
    await cluster.step(seconds * 1_000);
  };
  const update = async (seconds: number, ...changes: readonly string[]): Promise<void> => {
    for (const change of changes) await service(`update ${change.replace('=', ' --image ')}`);
    await cluster.step(seconds * 1_000);
  };
  const entries = () =>
    cluster
      .view((tx) => deploymentsOf(tx, 'shop'))
      .map(({ number, origin, services, revision }) => {
        const changed = services.filter(({ change }) => change !== DeployedService_Change.UNCHANGED);
        return `${number} ${Deployment_Origin[origin]} ${changed.map(({ name }) => name).join()} r${revision}`;
      });
  const images = () =>
    cluster
      .view((tx) => ['api', 'web'].map((name) => imageOf(tx.find('service', by.name(name))[0]?.spec?.task)))
      .join();
  return { ...operated, lead, update, entries, images };
}

it('continues the history of a stack from the previous release', async () => {
  const { cluster, lead, update, entries, images } = await shop(earlierProgram());
  // That release's store has no index by stack.
  const revisions = () =>
    cluster.view((tx) => sortedRevisions(tx.find('resource', by.all()), 'shop').map(({ resource }) => resource.id));
  const before = revisions();
  await lead(PRESENT);
  expect(revisions()).toEqual(before);
  await update(60, 'web=v2');
  await update(60, 'web=v3', 'api=missing');
  expect(images()).toBe('v1,v2');
  expect(entries()).toEqual([
    '1 UPDATES api,web r1',
    '2 UPDATES web r2',
    '3 UPDATES api,web r0',
    '4 AUTOMATIC_ROLLBACK api,web r4',
  ]);
});
