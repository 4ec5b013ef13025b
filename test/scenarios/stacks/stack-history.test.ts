import { describe, expect, it } from 'vitest';

import { Deployment_Origin, DeployedService_Change } from '../../../src/api/index.js';
import { oldRecordOf } from '../../../src/features/deployments/manager/history/old-record.js';
import { deploymentsOf, revisionsOf } from '../../../src/features/stacks/model/index.js';
import { PRESENT, type Program } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { recordedReleases } from '../../support/releases/releases.js';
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
  const codes = async () => (await operated.findings()).map(({ code }) => code);
  const hasOldRecord = () => cluster.view((tx) => oldRecordOf(tx, 'shop')) !== undefined;
  return { ...operated, lead, update, entries, images, codes, hasOldRecord };
}

it.each(recordedReleases())('continues the history of a stack from release %s', async (release) => {
  const { cluster, lead, update, entries, images, hasOldRecord } = await shop(earlierProgram(release));
  const revisions = () => cluster.view((tx) => revisionsOf(tx, 'shop').map(({ resource }) => resource.id));
  const before = revisions();
  await lead(PRESENT);
  expect(revisions()).toEqual(release === '0.1.0' ? [expect.any(String)] : before);
  await update(60, 'web=v2');
  await update(60, 'web=v3', 'api=missing');
  expect(images()).toBe('v1,v2');
  expect(entries()).toEqual([
    '1 UPDATES api,web r1',
    '2 UPDATES web r2',
    '3 UPDATES api,web r0',
    '4 AUTOMATIC_ROLLBACK api,web r4',
  ]);
  expect(hasOldRecord()).toBe(false);
});

describe.each(['0.9.0', '0.10.0'])('while the present release and %s lead in turn', (release) => {
  const earlier = earlierProgram(release);

  it('a rollback stays known to both until the stack changes', async () => {
    const { lead, update, entries, codes, hasOldRecord } = await shop(earlier);
    await update(90, 'api=missing');
    await lead(PRESENT);
    const imported = entries();
    expect(imported.at(-1)).toBe('3 AUTOMATIC_ROLLBACK api r3');
    for (const program of [earlier, PRESENT]) {
      await lead(program);
      expect([entries(), await codes(), hasOldRecord()]).toEqual([imported, ['stack-went-back'], true]);
    }
    await update(5, 'api=v2');
    expect([await codes(), hasOldRecord()]).toEqual([[], false]);
  });

  it('each change has one entry, and each number is given once', async () => {
    const { lead, update, entries } = await shop(PRESENT);
    await update(60, 'web=v2');
    await lead(earlier);
    await update(60, 'api=v2');
    await lead(PRESENT);
    await lead(earlier);
    await lead(PRESENT);
    await update(60, 'web=v3');
    const withoutNumbers = entries().map((entry) => entry.replace(/^\d+ /, ''));
    expect(withoutNumbers).toEqual(['UPDATES api,web r1', 'UPDATES web r2', 'UPDATES api r3', 'UPDATES web r4']);
  });

  it('a repeated entry goes, and its number is not used again', async () => {
    const { lead, update, entries, codes } = await shop(PRESENT);
    await update(90, 'api=missing');
    const before = entries();
    await lead(earlier);
    const last = Number.parseInt(entries().at(-1) ?? '');
    await lead(PRESENT);
    expect([entries(), await codes()]).toEqual([before, ['stack-went-back']]);
    await update(60, 'web=v2');
    expect(entries()).toEqual([...before, `${last + 1} UPDATES web r4`]);
  });

  it.each([
    ['the older one', earlier, PRESENT],
    ['the current one', PRESENT, earlier],
  ])('a deployment that has failed under %s goes back as one', async (_, first, second) => {
    const { run, cluster, lead, update, images } = await shop(first);
    await run('cluster hold');
    await update(180, 'web=v2', 'api=missing');
    await lead(second);
    await lead(PRESENT);
    expect(images()).toBe('missing,v2');
    await run('cluster release');
    await cluster.step(60_000);
    expect(images()).toBe('v1,v1');
  });

  it('the crashes that either has seen are kept', async () => {
    const { cluster, lead, update } = await shop(PRESENT);
    await update(40, 'api=late');
    await update(60, 'api=v2');
    await lead(earlier);
    await update(40, 'web=late');
    await update(60, 'web=v2');
    await lead(PRESENT);
    const { services } = cluster.view((tx) => deploymentsOf(tx, 'shop')).at(-1)?.stackStatus ?? {};
    expect(services?.map(({ crashes }) => crashes.length)).toEqual([1, 1]);
  });
});
