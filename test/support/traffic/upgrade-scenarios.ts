import { SWARMD } from '../lab/swarmd.js';
import { waitFor } from '../lab/wait.js';
import { installPresent } from './builds.js';
import { WAIT_LIMIT } from './cluster.js';
import type { Scenario } from './scenario.js';
import { keepingContainers, reachPlain, restartSwarmd, rollingUpdate, runPlain } from './steps.js';
import type { Traffic } from './traffic.js';

/** Every host gets another build of swarmd, in turn. */
export const UPGRADE_SCENARIOS: readonly Scenario[] = [
  {
    name: 'upgrade-later',
    title: 'an upgrade to a later build replaces the network process, and loses no request and no container',
    startsCold: true,
    async run(traffic) {
      return { fromMs: await upgradeHosts(traffic, await installPresent(traffic.cluster.lab)) };
    },
  },
  {
    name: 'upgrade-earlier',
    title: 'an upgrade from the previous release loses no request and no container, nor does an update after it',
    startsEarlier: true,
    startsCold: true,
    async run(traffic) {
      const [, , plainHost] = traffic.hosts;
      await runPlain(traffic, plainHost);
      const fromMs = await upgradeHosts(traffic, SWARMD);
      await rollingUpdate(traffic);
      await reachPlain(traffic, plainHost);
      return { fromMs };
    },
  },
];

/** Returns when it began. */
async function upgradeHosts(traffic: Traffic, swarmd: string): Promise<number> {
  const fromMs = Date.now();
  await keepingContainers(traffic, async () => {
    for (const host of traffic.hosts) {
      const earlier = host.networkPids();
      host.install(swarmd);
      await restartSwarmd(traffic, host, 'stop');
      const isReplaced = (pids = host.networkPids()): boolean =>
        pids.length > 0 && !pids.some((pid) => earlier.includes(pid));
      await waitFor(`another swarmd-network on ${host.name}`, isReplaced, WAIT_LIMIT);
    }
    await traffic.settle();
  });
  return fromMs;
}
