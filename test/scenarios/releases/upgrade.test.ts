import { describe, expect, it } from 'vitest';

import { create, ServiceSpecSchema, withLabels, type Service, type ServiceSpec } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { AFTER_LABEL, isCleared } from '../../../src/features/start-order/model/index.js';
import { Node } from '../../../src/node/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { PRESENT, type Program } from '../../../src/sim/machine.js';
import { updateWait } from '../../../src/specs/waits.js';
import { recordedReleases } from '../../support/releases/releases.js';
import { earlierProgram } from './earlier-program.js';
import { runQuorumScenario } from '../quorum/quorum-scenario.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

describe.each(recordedReleases())('managers of release %s', (release) => {
  const earlier = earlierProgram(release);

  it('are replaced one at a time, and no task notices', async () => {
    const world = await new QuorumWorld(1, earlier).begin(3, 1);
    await world.createService(4);
    const before = world.running();
    for (const machine of world.cluster.machines.values()) {
      expect(machine.life?.node).not.toBeInstanceOf(Node);
      await world.cluster.stop(machine);
      machine.program = PRESENT;
      expect(world.cluster.start(machine).node).toBeInstanceOf(Node);
      await world.settle();
      expect(world.running()).toEqual(before);
    }
  });

  it('are replaced among random operators and random faults', async () => {
    const { trace } = await runQuorumScenario({ seed: 2, happenings: 20, earlier });
    expect(trace.some((line) => line.includes('gets the present program'))).toBe(true);
  });
});

it('a wait goes on and ends while the present release and 0.9.0 lead in turn', async () => {
  const cluster = new SimCluster({ seed: 1 });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const call = { signal: NEVER };
  const web = async (): Promise<Service> =>
    (await cluster.wait(cluster.control().listServices({ filters: { names: ['web'] } }, call))).services[0] as Service;
  const createService = (name: string): Promise<unknown> => {
    const task = { runtime: { case: 'container', value: { image: name } } } as const;
    const spec = create(ServiceSpecSchema, {
      annotations: { name },
      task,
      mode: { case: 'replicated', value: { replicas: 1n } },
    });
    return cluster.wait(cluster.control().createService({ spec }, call));
  };
  const lead = async (program: Program): Promise<void> => {
    const { manager } = cluster;
    await cluster.stop(manager);
    manager.program = program;
    cluster.start(manager);
    await cluster.step(30_000);
  };
  await createService('web');
  await cluster.step(10_000);
  const { id, meta, spec: old } = await web();
  const spec = withLabels({ ...old, task: { ...old?.task, forceUpdate: 1n } } as ServiceSpec, { [AFTER_LABEL]: 'db' });
  await cluster.wait(cluster.control().updateService({ serviceId: id, serviceVersion: meta?.version, spec }, call));
  await cluster.step(10_000);
  const missing = { state: 'blocked', obstacle: 'missing', service: 'db' };
  expect(updateWait(await web())).toMatchObject(missing);

  await lead(earlierProgram('0.9.0'));
  expect(updateWait(await web())).toMatchObject(missing);
  await createService('db');
  await cluster.step(30_000);
  // That release has ended the wait, and kept the note that it does not know.
  expect((await web()).updateStatus).toMatchObject({ message: 'update completed', wait: { service: 'db' } });
  await lead(PRESENT);
  expect(isCleared(await web(), () => [])).toBe(true);
});
