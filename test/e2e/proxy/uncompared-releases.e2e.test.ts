import { beforeAll, expect } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { PROXY_LAB } from '../../support/proxy/proxy-lab.js';
import { ReleasedShop } from '../../support/proxy/released-shop.js';
import { requires } from '../../support/runner/requirements.js';

const RATE = 2;
const STOPS_FIRST = { deploy: { update_config: { order: 'stop-first' } }, healthcheck: { interval: '1s', retries: 3 } };
const NO_PAGE = String.raw`printf 'Status: 404 Not Found\r\n\r\n'; exit`;
const HANGS = '[ "$HANG" ] && exec busybox sleep 3600';

requires({ ...PROXY_LAB, postgres: true })('examples/shop with one replica that stops first', () => {
  const lab = useLab();
  const step = useSteps();
  let shop: ReleasedShop;

  beforeAll(async () => {
    shop = await ReleasedShop.start(lab, RATE);
  }, STEP_TIMEOUT_MS);

  step('is deployed', async () => {
    expect(await shop.deploy(1, 1, { serve: HANGS, web: STOPS_FIRST })).toMatchObject({ code: 0 });
  });

  step('refuses a mistyped domain', async () => {
    const deploy = { ...STOPS_FIRST.deploy, labels: { 'com.swarmkit.host': 'shpo.test:8080' } };
    expect(await shop.deploy(1, 1, { serve: HANGS, web: { ...STOPS_FIRST, deploy } })).toEqual({
      code: 1,
      text: expect.stringMatching(/removes the domain shop.test[^]*list both[^]*--lose shop.test@/),
    });
    await shop.expectOnly(1);
  });

  step('undoes a variable with which it never gets healthy', async () => {
    const web = { ...STOPS_FIRST, environment: { HANG: '1' } };
    const [result] = await shop.underTraffic('a wrong variable', () => shop.deploy(1, 1, { serve: HANGS, web }));
    expect(result).toEqual({ code: 1, text: expect.stringMatching(/has never been healthy[^]*back on revision 1/) });
    await shop.expectOnly(1);
  });

  step('undoes a release that answers only 404', async () => {
    const [result] = await shop.underTraffic('no page', () => shop.deploy(2, 1, { page: NO_PAGE, web: STOPS_FIRST }));
    expect(result).toEqual({ code: 1, text: expect.stringMatching(/answers 404, but it worked before[^]*is back on/) });
    await shop.expectOnly(1);
  });
});
