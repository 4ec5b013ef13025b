import { dirname } from 'node:path';

import { describe, expect, it } from 'vitest';

import type { Snapshot } from '../../../src/features/backups/model/index.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { requires } from '../../support/runner/requirements.js';
import { startResticServer } from '../../support/images/restic-image.js';
import { NumberWriter, RestoreProject, type Numbers } from '../../support/backups/restore-project.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { Host } from '../../support/traffic/host.js';

/** These releases wrote snapshots in forms of their own. */
const COMMITS = { '0.11.0': '44c7a595', '0.12.0': '426a6a85' };

requires({ ...MACHINES, earlierRelease: true, newestClients: true, postgres: true, restic: true })(
  'snapshots of earlier releases',
  () => {
    describe('that 0.11.0 and 0.12.0 have taken under writes', () => {
      const lab = useLab();

      it('are restored with every record', { timeout: 1_200_000 }, async () => {
        const network = await lab.network();
        using storage = await startResticServer(network.address);
        const first = await installEarlier(lab, COMMITS['0.11.0']);
        const host = await Host.start(lab, 'm1', await network.namespace(), first);
        const { address } = host.namespace;
        const keys = `RESTIC_REPOSITORY=${storage.url}\nRESTIC_PASSWORD=sesame\n`;
        const project = await RestoreProject.write(lab, keys, ['pg', 'uploads']);
        project.client = `${dirname(first)}/swarmctl`;
        const swarmctl = (command: string) => project.swarmctl(host.swarmd, command);
        await project.importImages(lab, [host.docker]);
        await host.docker.ok(words(`swarm init --advertise-addr ${address}`));
        await swarmctl('stack deploy shop --yes');
        await using writer = new NumberWriter(address, project.stores);
        const backups: { readonly numbers: Numbers; readonly endedAt: string }[] = [];
        for (const next of [await installEarlier(lab, COMMITS['0.12.0']), SWARMD]) {
          const numbers = await writer.written();
          await project.backUp(host.swarmd, 'shop');
          backups.push({ numbers, endedAt: new Date().toISOString() });
          await host.swarmd.stop();
          host.install(next);
          project.client = `${dirname(next)}/swarmctl`;
          await host.swarmd.startActive();
          await nodeIs(host.docker, 'm1', 'Ready');
        }
        const later = await writer.written();
        await writer[Symbol.asyncDispose]();
        for (const store of project.stores) {
          const listing = await swarmctl(`data snapshots shop_${store} --json`);
          const all = JSON.parse(listing.slice(listing.indexOf('['))) as readonly Snapshot[];
          const complete = all.filter(({ state }) => state === 'complete');
          expect(complete.length).toBeGreaterThanOrEqual(backups.length);
          for (const { id, time } of complete) {
            await swarmctl(`data restore shop_${store} --snapshot ${id} --yes`);
            const found = (await writer.read())[store];
            const wanted = backups.find(({ endedAt }) => time < endedAt)?.numbers[store] ?? [NaN];
            expect(found).toEqual(expect.arrayContaining([...wanted]));
            expect(found).not.toContain(later[store]?.at(-1));
          }
        }
      });
    });
  },
);
