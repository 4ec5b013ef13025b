import { beforeAll, expect, it } from 'vitest';

import { EngineClient } from '../../support/engines/engine-client.js';
import { useLab } from '../../support/lab/lab.js';
import { SCENARIOS } from '../../support/engine-api/lifecycle-scenarios.js';
import { play } from '../../support/engine-api/lifecycle.js';
import { startSwarm } from '../../support/lab/new-swarm.js';
import { requires } from '../../support/runner/requirements.js';

requires({ root: true, dockerd: true, netns: true })('jobs and updates, compared with a stock manager', () => {
  const lab = useLab();
  let stock: EngineClient;
  let ours: EngineClient;

  beforeAll(async () => {
    const network = await lab.network();
    const { name: netns, address } = await network.namespace();
    const dockerd = await lab.dockerd('stock', { netns });
    stock = new EngineClient(dockerd.socketPath);
    await stock.json('POST', '/swarm/init', { body: { ListenAddr: address, AdvertiseAddr: address, Spec: {} } });
    ours = (await startSwarm(lab, 'ours')).manager.engine;
  });

  it.concurrent.each(SCENARIOS)('$name', async (scenario) => {
    const [theirs, own] = await Promise.all([play(stock, scenario), play(ours, scenario)]);
    if (process.env['LIFECYCLE_SHOW'] !== undefined) {
      process.stderr.write(`${scenario.name}\nstock ${JSON.stringify(theirs)}\nours  ${JSON.stringify(own)}\n`);
    }
    expect(own).toEqual(scenario.ours === undefined ? theirs : { ...theirs, ...scenario.ours });
  });
});
