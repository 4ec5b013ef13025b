import { chromium } from 'playwright-core';
import { beforeAll, expect, onTestFinished } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { serveDashboard } from '../../support/monitoring/served-dashboard.js';
import { PROXY_LAB } from '../../support/proxy/proxy-lab.js';
import { COUNTS, failsAThird, ReleasedShop } from '../../support/proxy/released-shop.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';

const RATE = Number(process.env['RELEASE_RATE'] ?? 10);

requires({ ...PROXY_LAB, postgres: true, browser: true })('examples/shop under steady requests', () => {
  const lab = useLab();
  const step = useSteps();
  let shop: ReleasedShop;

  beforeAll(async () => {
    shop = await ReleasedShop.start(lab, RATE);
  }, STEP_TIMEOUT_MS);

  step('is deployed', async () => {
    expect(await shop.deploy(1, 1)).toMatchObject({ code: 0 });
  });

  for (const [replicas, version] of [
    [1, 2],
    [3, 4],
  ] as const) {
    step(`fails no request in a sound release to ${replicas} replicas`, async () => {
      const [{ code, text }, failed] = await shop.underTraffic('a sound release', () => shop.deploy(version, replicas));
      expect([code, failed], text).toEqual([0, 0]);
      expect(text).toMatch(/web: .*watched until/);
      await shop.expectOnly(version);
    });

    step(`undoes a release that fails a third of the requests, with ${replicas} replicas`, async () => {
      const [text, failed] = await shop.underTraffic('a bad release', async () => {
        const deployed = await shop.deploy(version + 1, replicas, failsAThird('true'));
        // A trial may see no error by chance. The watch then undoes the release.
        await shop.waitForRollback();
        return deployed.text;
      });
      process.stderr.write(text);
      expect(failed).toBeLessThanOrEqual(150);
      await shop.expectOnly(version);
      const [counts = 'no counts'] = COUNTS.exec(await shop.swarm.swarmctl('stack history shop')) ?? [];
      expect((await shop.swarm.trySwarmctl('cluster doctor --json')).stdout).toContain(counts);
    });
  }

  step('has the verdict on the last release in the dashboard, with its counts', async () => {
    const browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(STEP_TIMEOUT_MS);
    await page.goto(await serveDashboard(lab, shop.swarm.manager.swarmd.controlSocket));
    await page.locator('.problems').getByText(COUNTS).first().waitFor();
    await page.goto(new URL('#/stacks/shop', page.url()).href);
    const deployments = page.locator('.deployments > li');
    const [rollback, release] = [deployments.nth(0), deployments.nth(1)];
    await rollback.getByText('current', { exact: true }).waitFor();
    await release.locator('summary').click();
    const verdict = release.getByRole('row').filter({ hasText: COUNTS });
    expect(await verdict.getByRole('cell').allInnerTexts()).toEqual(expect.arrayContaining(['failed']));
  });
});
