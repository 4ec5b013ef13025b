import { expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { Swarmd } from '../../support/lab/swarmd.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';

requires({})('--force-new-cluster beside running managers', () => {
  const lab = useLab();

  it.for(['has stayed in a unit', 'is added needlessly'])('erases nothing if it %s', async (cause) => {
    const address = `127.0.0.1:${await freePort()}`;
    const options = { name: 'alpha', directory: lab.makeDirectory(), engineApi: false };
    const [plain, forced] = [[], ['--force-new-cluster']].map(
      (flags) => new Swarmd({ ...options, args: ['--listen-remote-api', address, ...flags] }),
    ) as [Swarmd, Swarmd];
    for (const { program } of [plain, forced]) lab.keep(program);
    await plain.start();
    await plain.stop();
    const first = cause === 'has stayed in a unit' ? forced : plain;
    await first.start();
    const token = /SWMTKN-\S+/.exec(await swarmctl(first, words('cluster join-token manager')))?.[0] ?? '';
    const join = async (name: string): Promise<Swarmd> => {
      const args = words(
        `--join-addr ${address} --join-token ${token} --listen-remote-api 127.0.0.1:${await freePort()}`,
      );
      const manager = lab.swarmd(name, { engineApi: false, args });
      await manager.start();
      return manager;
    };
    const other = await join('beta');
    await join('gamma');
    await first.stop();
    await eventually(async () => {
      await swarmctl(other, words('service create --name meanwhile --image none --replicas 0'));
    });

    await forced.start();
    await eventually(async () => expect(await swarmctl(forced, words('service ls'))).toContain('meanwhile'));
  });
});
