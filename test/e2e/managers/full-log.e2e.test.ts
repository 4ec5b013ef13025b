import { randomBytes } from 'node:crypto';
import { mkdirSync, statfsSync, symlinkSync } from 'node:fs';

import { expect, it } from 'vitest';

import { StateDisk } from '../../support/chaos/state-disk.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { requires } from '../../support/runner/requirements.js';
import { installEarlier } from '../../support/traffic/builds.js';

const DISK_BYTES = 64 * 2 ** 20;
const CONFIG_BYTES = 500_000;

/** These configs stay, so that the state is larger than any space that a failed write gives back. */
const KEPT = 12;

/** Twice as many as would fill the disk. */
const ROUNDS = 128;

const TEST_MS = 600_000;

interface Config {
  readonly ID: string;
  readonly Spec: { readonly Name: string; readonly Data: string };
}

async function createConfig({ engine }: Swarmd, Name: string): Promise<Config> {
  const Spec = { Name, Data: randomBytes(CONFIG_BYTES).toString('base64') };
  return { ...(await engine.json<{ ID: string }>('POST', '/configs/create', { body: Spec })), Spec };
}

async function churn(swarmd: Swarmd, prefix: string): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    const { ID } = await createConfig(swarmd, `${prefix}${round}`);
    expect((await swarmd.engine.request('DELETE', `/configs/${ID}`)).status).toBe(204);
  }
}

requires({ root: true, earlierRelease: true })('a manager whose log has filled its disk', () => {
  const lab = useLab();

  it('under the previous release starts with no byte free, and never fills it again', {
    timeout: TEST_MS,
  }, async () => {
    const directory = lab.makeDirectory('f');
    const disk = await StateDisk.mount(lab.directory, 'small', directory, DISK_BYTES);
    const earlier = lab.swarmd('manager', { path: await installEarlier(lab) });
    const present = lab.swarmd('manager');
    mkdirSync(`${directory}/swarmd`, 0o700);
    for (const { stateDir } of [earlier, present]) symlinkSync(`${directory}/swarmd`, stateDir);
    await earlier.start();
    const addr = `127.0.0.1:${await freePort()}`;
    await earlier.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr } });
    const kept: Config[] = [];
    for (let at = 0; at < KEPT; at++) kept.push(await createConfig(earlier, `kept${at}`));
    await expect(churn(earlier, 'before')).rejects.toThrow();
    await earlier.stop();
    await disk.fill();
    expect(statfsSync(directory).bavail).toBe(0);

    await present.startActive();
    for (const { ID, Spec } of kept) {
      const found = await present.engine.json<Config>('GET', `/configs/${ID}`);
      expect(found.Spec.Data === Spec.Data, Spec.Name).toBe(true);
    }
    await churn(present, 'after');
  });
});
