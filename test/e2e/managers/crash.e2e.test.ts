import { readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { PRODUCT_VERSION } from '../../../src/platform/product.js';
import { words } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { onSignal } from '../../support/lab/preload.js';
import { startReceiver } from '../../support/monitoring/receiver.js';
import { swarmctl, swarmctlInside } from '../../support/lab/swarmctl.js';
import { waitFor } from '../../support/lab/wait.js';

const BUG = `new TypeError('a bug')`;

/** The store freezes the next task that the orchestrator creates. */
const IN_ORCHESTRATOR = `const { freeze } = Object;
Object.freeze = (value) => {
  if (!value?.$typeName?.endsWith('.Task')) return freeze(value);
  Object.freeze = freeze;
  throw ${BUG};
};`;

const lab = useLab();

it.each([
  { what: 'an unhandled rejection', code: `Promise.reject(${BUG})`, engineApi: false },
  { what: 'an error in the orchestrator', code: IN_ORCHESTRATOR, engineApi: false },
  { what: 'that error behind the Engine API', code: IN_ORCHESTRATOR, engineApi: true },
])('records $what, and reports it after the restart', async ({ code, engineApi }) => {
  const addr = `127.0.0.1:${await freePort()}`;
  const env = onSignal(lab.makeDirectory('preload'), code);
  const args = engineApi ? [] : ['--listen-remote-api', addr];
  const swarmd = lab.swarmd('m1', { engineApi, env, args });
  const run = (line: string) => swarmctlInside(['--socket', swarmd.controlSocket, ...words(line)]);
  await swarmd.start();
  if (engineApi) await swarmd.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr } });
  const { host, received } = await startReceiver(() => 200);
  await swarmctl(swarmd, words('alert add ops --url-file -'), { stdin: `http://${host}/\n` });

  process.kill(swarmd.program.pid, 'SIGUSR2');
  if (code === IN_ORCHESTRATOR)
    await run('service create --detach --name web --image web --constraint node.role==worker');
  await swarmd.program.waitForOutput(/swarmd has crashed/);
  // The Engine API restarts its node in the same process.
  if (!engineApi) {
    expect(await swarmd.program.end()).toBe(1);
    await swarmd.start();
  }

  await waitFor('the finding', async () => (await run('cluster doctor --json')).stdout.includes('"crashed"'));
  expect(JSON.parse(readFileSync(`${swarmd.stateDir}/crash.json`, 'utf8'))).toMatchObject({
    version: expect.stringContaining(PRODUCT_VERSION),
    error: 'a bug',
    stack: expect.stringContaining('TypeError'),
  });
  await waitFor('the alert', () => received.some(({ body }) => body.includes('has crashed')), { timeoutMs: 150_000 });
  await swarmd.stop();
});
