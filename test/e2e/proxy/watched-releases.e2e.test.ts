import { beforeAll, expect } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { PROXY_LAB } from '../../support/proxy/proxy-lab.js';
import { A_THIRD, COUNTS, failsAThird, ReleasedShop } from '../../support/proxy/released-shop.js';
import { requires } from '../../support/runner/requirements.js';

const RATE = 5;

requires({ ...PROXY_LAB, postgres: true })('examples/shop', () => {
  const lab = useLab();
  const step = useSteps();
  let shop: ReleasedShop;

  beforeAll(async () => {
    shop = await ReleasedShop.start(lab, RATE);
  }, STEP_TIMEOUT_MS);

  for (const replicas of [1, 3]) {
    step(`is deployed with ${replicas} replicas`, async () => {
      expect(await shop.deploy(1, replicas, failsAThird('[ "$BROKEN" ]'))).toMatchObject({ code: 0 });
    });

    step(`undoes a release that is slow, with ${replicas} replicas`, async () => {
      await shop.underTraffic('a slow release', async () => {
        expect(await shop.deploy(2, replicas, { page: `${A_THIRD} && sleep 3` })).toMatchObject({ code: 0 });
        await shop.waitForRollback();
      });
      expect(await shop.swarm.swarmctl('stack history shop')).toMatch(/requests took over [\d.]+ s in the new/);
      await shop.expectOnly(1);
    });

    step(`undoes a release that begins to fail after the command has returned, with ${replicas} replicas`, async () => {
      const [, failed] = await shop.underTraffic('a release that fails later', async () => {
        expect(await shop.deploy(3, replicas, failsAThird('[ -e /tmp/broken ]'))).toMatchObject({ code: 0 });
        for (const id of (await shop.swarm.docker('ps --quiet --filter name=shop_web')).split('\n'))
          await shop.swarm.docker(`exec ${id} busybox touch /tmp/broken`);
        await shop.waitForRollback();
      });
      expect(failed).toBeGreaterThan(0);
      await shop.expectOnly(1);
    });

    step(`undoes a bad update by the docker command that asks for it, with ${replicas} replicas`, async () => {
      const { swarm } = shop;
      await shop.underTraffic('a bad update', async () => {
        await swarm.docker('service update --detach --update-failure-action rollback --env-add BROKEN=1 shop_web');
        await eventually(
          async () => expect(await swarm.docker('service inspect shop_web')).toContain('rollback_completed'),
          { timeoutMs: STEP_TIMEOUT_MS },
        );
      });
      await shop.expectOnly(1);
      const { stdout } = await swarm.trySwarmctl('cluster doctor --json');
      const { findings } = JSON.parse(stdout) as { readonly findings: readonly object[] };
      expect(findings).toContainEqual(
        expect.objectContaining({ code: 'update-rolled-back', why: expect.stringMatching(COUNTS) }),
      );
    });
  }

  step('undoes a single update that begins to fail after a restart', async () => {
    const { swarm } = shop;
    expect(await shop.deploy(4, 1, failsAThird('[ "$LATER" ] && [ -e /tmp/broken ]'))).toMatchObject({ code: 0 });
    await shop.underTraffic('an update that fails after a restart', async () => {
      await swarm.swarmctl('service update shop_web --update-on-failure rollback --env-add LATER=1');
      await swarm.swarmctl('service restart shop_web');
      for (const id of (await swarm.docker('ps --quiet --filter name=shop_web')).split('\n'))
        await swarm.docker(`exec ${id} busybox touch /tmp/broken`);
      await eventually(
        async () => expect(await swarm.docker('service inspect shop_web')).toContain('rollback_completed'),
        { timeoutMs: STEP_TIMEOUT_MS },
      );
    });
    expect(await swarm.docker('service inspect shop_web')).not.toContain('LATER=1');
  });
});
