import { readFile, writeFile } from 'node:fs/promises';

import { chromium } from 'playwright-core';
import { beforeAll, describe, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';
import { NumberWriter, RestoreProject } from '../../support/backups/restore-project.js';
import { startS3Server } from '../../support/backups/s3-server.js';
import { serveDashboard } from '../../support/monitoring/served-dashboard.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { Host } from '../../support/traffic/host.js';

const LONG = { timeout: 480_000 };
const POLLING = { timeout: 360_000, interval: 5_000 };

requires({ ...MACHINES, newestClients: true, postgres: true, redis: true, restic: true, dumps: true, browser: true })(
  'restore tests',
  () => {
    describe('of PostgreSQL and uploads in an S3 server', () => {
      const lab = useLab();
      let host: Host;
      let project: RestoreProject;
      const control = (line: string, code = 0) => project.swarmctl(host.swarmd, line, code);

      async function deploy(test: string, load = ''): Promise<void> {
        const path = `${project.directory}/compose.yaml`;
        const labels = { 'com.swarmkit.backup': '0 0 29 2 *', 'com.swarmkit.backup.test': 'off' };
        const pg = { labels: { ...labels, 'com.swarmkit.backup.test': test, 'com.swarmkit.backup.load': load } };
        await writeFile(
          path,
          JSON.stringify({ ...JSON.parse(await readFile(path, 'utf8')), volumes: { pg, uploads: { labels } } }),
        );
        await control('stack deploy shop --yes');
      }

      beforeAll(async () => {
        const network = await lab.network();
        const s3 = await startS3Server(lab, network.address);
        host = await Host.start(lab, 'm1', await network.namespace(), SWARMD);
        project = await RestoreProject.write(lab, s3.resticEnv('shop'), ['pg', 'uploads']);
        await project.importImages(lab, [host.docker]);
        await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
        await deploy('* * * * *', 'psql -c "TABLE absent"');
        await using writer = new NumberWriter(host.namespace.address, project.stores);
        await writer.written(3);
      }, LONG.timeout);

      it('find a dump that cannot be loaded, without being asked', LONG, async () => {
        expect((await control('data backup --stack shop')).match(/is backed up/g)).toHaveLength(2);
        await expect.poll(() => control('data ls'), POLLING).toMatch(/shop_pg .*test failed/);
        await deploy('off');
        expect(await control('cluster doctor', 1)).toContain('could not restore the dump of volume shop_pg');
        expect(await control('data snapshots shop_pg')).toContain('relation "absent" does not exist');
        expect(await control('data ls')).toMatch(/shop_uploads .*tests off/);
      });

      it('and backups start from the dashboard, which lists the snapshots', LONG, async () => {
        await using browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
        const page = await browser.newPage();
        page.setDefaultTimeout(POLLING.timeout);
        const act = async (name: string) => {
          await page.getByRole('button', { name }).click();
          await page.locator('dialog button.main[aria-disabled=false]').click();
        };
        await page.goto(await serveDashboard(lab, host.swarmd.controlSocket));
        await page.getByRole('link', { name: 'Volumes' }).click();
        await page.getByText('last test failed').waitFor();
        await page.getByRole('link', { name: 'shop_pg', exact: true }).first().click();
        const dumps = page.getByRole('row').filter({ hasText: 'postgres dump' });
        await dumps.getByText('failed').waitFor();
        await act('Back up now');
        await dumps.nth(1).waitFor();
        await act('Test the backup');
        await dumps.first().getByText('passed').waitFor();
        await page.getByText('could not restore').waitFor({ state: 'hidden' });
        await expect.poll(() => host.docker.ok(words('volume ls --quiet')), POLLING).not.toContain('.swarmkit-restore');
      });
    });
  },
);
