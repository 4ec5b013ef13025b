import { expect, it } from 'vitest';

import { Operator } from './operator.js';
import { World } from './world.js';

const MINUTE_MS = 60_000;
const COUNTED_MINUTES = 4;

/** What an idle node does in a minute, with so many networks that each have a task on it. */
async function idleWork(networks: number): Promise<Readonly<Record<'commands' | 'connections', number>>> {
  const world = new World(1, false);
  const operator = new Operator(world);
  for (const role of ['manager', 'worker'] as const) await world.addHost(role);
  for (let at = 0; at < networks; at++) {
    await world.cluster.wait(operator.createNetwork(`n${at}`).then((id) => operator.createGlobal(`s${at}`, id)));
  }
  await world.step(MINUTE_MS);
  expect(world.running).toHaveLength(2 * networks);
  const commands = (): number => world.hosts.reduce((sum, { kernel }) => sum + kernel.commands, 0);
  const [commandsBefore, connectionsBefore] = [commands(), world.processors.traffic.connections];
  await world.step(COUNTED_MINUTES * MINUTE_MS);
  return {
    commands: (commands() - commandsBefore) / COUNTED_MINUTES / 2,
    connections: (world.processors.traffic.connections - connectionsBefore) / COUNTED_MINUTES / 2,
  };
}

it('an idle node works no more with 16 networks and containers than with 4', async () => {
  const [few, many] = [await idleWork(4), await idleWork(16)];
  expect(few.commands).toBeGreaterThan(8);
  // The periods vary by chance.
  expect(many.commands).toBeLessThan(1.25 * few.commands);
  expect(many.connections).toBeLessThan(1.5 * few.connections);
});
