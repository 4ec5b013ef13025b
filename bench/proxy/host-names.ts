/** Takes the number of names and the seconds to measure, and sends the rows to its parent. */
import { setTimeout as sleep } from 'node:timers/promises';

import { Lab } from '../../test/support/lab/lab.js';
import { curl, startPebble } from '../../test/support/proxy/pebble.js';
import { processorMs, PROXY_LAB, ProxyLab } from '../../test/support/proxy/proxy-lab.js';
import { missing } from '../../test/support/runner/requirements.js';
import type { Row } from '../harness/row.js';

const [NAMES = 0, SECONDS = 0] = process.argv.slice(2).map(Number);
const NAMES_PER_SERVICE = 100;
const POLL_MS = 10_000;
const POLLS_MAX = 60;

const lacking = missing(PROXY_LAB);
if (lacking.length > 0) {
  process.stderr.write(`skipped: host-names: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));
const lab = new Lab();
try {
  const rows = await measure(await ProxyLab.start(lab, ['manager']));
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();

async function measure(swarm: ProxyLab): Promise<readonly Row[]> {
  // Nothing listens on port 80 of the CA's own address.
  const pebble = await startPebble(lab, lab.makeDirectory(), swarm.lan.address, swarm.lan.address);
  await swarm.enable(`--acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot}`);
  const entries = Array.from({ length: NAMES }, (_, at) => `s${at}.shop.test:8080`);
  for (let at = 0; at < NAMES; at += NAMES_PER_SERVICE) {
    await swarm.createSite(`web${at}`, `--label com.swarmkit.host=${entries.slice(at, at + NAMES_PER_SERVICE).join()}`);
  }
  await untilElsewhere(swarm, true);
  const wrong = await idle(swarm, 'wrong');
  await curl(
    `--data ${JSON.stringify({ ip: swarm.manager.namespace.address })} http://127.0.0.1:8055/set-default-ipv4`,
  );
  await untilElsewhere(swarm, false);
  await sleep(POLL_MS);
  return [
    ...wrong,
    ...(await idle(swarm, 'right')),
    { name: 'certificates so far, within the rate limit', value: pebble.issued(), unit: '' },
  ];
}

async function idle(swarm: ProxyLab, dns: string): Promise<readonly Row[]> {
  const { pid } = swarm.manager.swarmd.program;
  const beforeMs = await processorMs(pid);
  await sleep(SECONDS * 1_000);
  const value = ((await processorMs(pid)) - beforeMs) / (SECONDS * 10);
  return [
    { name: `${NAMES} names with ${dns} DNS: the idle leader`, value, unit: '% of a core' },
    { name: `${NAMES} names with ${dns} DNS: findings`, value: (await findingCodes(swarm)).length, unit: '' },
  ];
}

async function untilElsewhere(swarm: ProxyLab, isReported: boolean): Promise<void> {
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    if ((await findingCodes(swarm)).includes('host-elsewhere') === isReported) return;
    await sleep(POLL_MS);
  }
  throw new Error('timed out waiting for the leader to check DNS');
}

async function findingCodes(swarm: ProxyLab): Promise<readonly string[]> {
  const { stdout } = await swarm.trySwarmctl('cluster doctor --json');
  const { findings } = JSON.parse(stdout) as { readonly findings: readonly { readonly code: string }[] };
  return findings.map(({ code }) => code).filter((code) => /^(host|certificate)-/.test(code));
}
