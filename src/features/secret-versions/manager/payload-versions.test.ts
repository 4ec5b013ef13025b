import { expect, it } from 'vitest';

import { Code, SILENT_LOGGER } from '../../../base/index.js';
import { CALL, failure, fixture, type Fixture } from '../../../manager/control-api/fixture.test-helper.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { Automation } from '../../../manager/automation.js';

function fixtureWithAutomation(): Fixture {
  const clock = new SimClock();
  const deps = {
    store: new MemoryStore({}, { clock }),
    clock,
    random: new SeededRandom(1),
    log: SILENT_LOGGER,
  };
  return fixture({ automation: new Automation(deps), secretDrivers: { exists: async () => true } });
}

/** Creates a config with `before` bytes, and then gives it `after` other bytes. */
async function changed(before: number, after: number): Promise<Awaited<ReturnType<typeof failure>>> {
  const { control } = fixtureWithAutomation();
  const annotations = { name: 'db', labels: { 'com.swarmkit.versions': '3' } };
  const { config } = await control.createConfig({ spec: { annotations, data: new Uint8Array(before) } }, CALL);
  const spec = { annotations, data: new Uint8Array(after).fill(1) };
  const configVersion = config?.meta?.version ?? { index: 0n };
  return failure(control.updateConfig({ configId: config?.id ?? '', configVersion, spec }, CALL));
}

it('takes new data up to the size of a new config', async () => {
  expect(await changed(1, 1_023_999)).toBeUndefined();
  expect(await changed(1, 1_024_000)).toEqual({
    code: Code.INVALID_ARGUMENT,
    message: expect.stringContaining('config data must be larger than 0 and less than 1024000 bytes'),
  });
});

it('refuses new data that do not fit into one transaction with the old, and says what to do', async () => {
  expect(await changed(700_000, 800_000)).toBeUndefined();
  expect(await changed(800_000, 800_000)).toEqual({
    code: Code.INVALID_ARGUMENT,
    message:
      'the old and new data of config db have 1600000 bytes; both must fit into one transaction, which is limited to 1540096: create a config with another name for the new data',
  });
});

it('refuses versions of a secret whose data a driver provides', async () => {
  const { control } = fixtureWithAutomation();
  const annotations = { name: 'db', labels: { 'com.swarmkit.versions': '3' } };
  expect(await failure(control.createSecret({ spec: { annotations, driver: { name: 'vault' } } }, CALL))).toEqual({
    code: Code.INVALID_ARGUMENT,
    message:
      'label com.swarmkit.versions="3": the driver vault provides the data of this secret; for example com.swarmkit.versions="3"',
  });
});
