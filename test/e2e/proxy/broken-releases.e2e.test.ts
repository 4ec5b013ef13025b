import { beforeAll, expect } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { PROXY_LAB } from '../../support/proxy/proxy-lab.js';
import { ReleasedShop, type Faults } from '../../support/proxy/released-shop.js';
import { requires } from '../../support/runner/requirements.js';

const RATE = 3;

const BROKEN: Readonly<Record<string, Faults>> = {
  'crashes at its start': { serve: 'exit 1' },
  'never gets healthy': { serve: 'rm /app/www/health' },
  'fails its migration': { migrate: 'exit 1' },
  'fails every page': { page: String.raw`printf 'Status: 500 Internal Server Error\r\n\r\n'; exit` },
};

requires({ ...PROXY_LAB, postgres: true })('examples/shop', () => {
  const lab = useLab();
  const step = useSteps();
  let shop: ReleasedShop;

  beforeAll(async () => {
    shop = await ReleasedShop.start(lab, RATE);
  }, STEP_TIMEOUT_MS);

  for (const replicas of [1, 3]) {
    step(`is deployed with ${replicas} replicas`, async () => {
      expect(await shop.deploy(1, replicas)).toMatchObject({ code: 0 });
    });

    for (const [what, faults] of Object.entries(BROKEN)) {
      step(`fails no request for a release that ${what}, with ${replicas} replicas`, async () => {
        const [{ code, text }, failed] = await shop.underTraffic(what, () => shop.deploy(2, replicas, faults));
        expect([code, failed], text).toEqual([1, 0]);
        expect(text).toMatch(/shop is back on revision \d+/);
        await shop.expectOnly(1);
      });
    }
  }
});
