import { setTimeout as sleep } from 'node:timers/promises';

import type { Lab } from '../../test/support/lab/lab.js';
import { eventually } from '../../test/support/networks/probes.js';
import { keepPosting, sharesOfTasks, type Door } from '../../test/support/proxy/proxy-clients.js';
import { ProxyLab } from '../../test/support/proxy/proxy-lab.js';
import type { Row } from '../harness/row.js';

const SHOP = 'http://shop.test';
const REPLICAS = 3;
/** Longer than even an overloaded node takes to avoid a lost one. */
const OUTAGE_MS = 16_000;
/** A connection to the lost node often succeeds on its next attempt, a second later. */
const DELAYED_MS = 900;

/** The node that loses its power is the only manager, so no proxy gets new routes. */
export async function measureReplicas(lab: Lab): Promise<readonly Row[]> {
  const swarm = await ProxyLab.start(lab, ['manager', 'worker', 'worker']);
  await swarm.enable();
  await swarm.createSite('shop', '-l com.swarmkit.host=shop.test:8080 -l com.swarmkit.host.https=false', REPLICAS);
  const doors = swarm.hosts.slice(1).map(({ namespace: { address } }) => ({ address, ca: '' }));
  const smallestShare = async (requests: number): Promise<number> => {
    const shares = await sharesOfTasks(doors[0] as Door, SHOP, requests, 100);
    return shares.length < REPLICAS ? 0 : Math.min(...shares);
  };
  await eventually(async () => void (await smallestShare(20)));
  const share = await smallestShare(100);
  const stop = keepPosting(doors, SHOP);
  await sleep(1_000);
  // Killing its processes too would stall this one, which would then send nothing in the seconds that count.
  const lostMs = await swarm.manager.unplug();
  await sleep(OUTAGE_MS);
  const affected = (await stop()).filter(({ sentMs, answeredMs = Infinity }) => answeredMs - sentMs >= DELAYED_MS);
  const lastMs = Math.max(0, ...affected.map(({ sentMs }) => sentMs - lostMs));
  return [
    { name: 'the smallest share of three replicas at 10 requests a second', value: share, unit: '×' },
    { name: 'from a power cut to the last failed or delayed request, without a leader', value: lastMs, unit: 'ms' },
  ];
}
