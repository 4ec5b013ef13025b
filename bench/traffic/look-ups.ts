import { fileURLToPath } from 'node:url';

import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import type { Dockerd } from '../../test/support/engines/dockerd.js';
import type { Lab } from '../../test/support/lab/lab.js';
import { installedClis } from '../../test/support/runner/requirements.js';
import { converged } from '../../test/support/lab/swarm.js';
import { SWARMD } from '../../test/support/lab/swarmd.js';
import { CREATE_NETWORK, CREATE_SERVICE, WAIT_LIMIT, startCluster } from '../../test/support/traffic/cluster.js';
import { containerPids, type Host } from '../../test/support/traffic/host.js';
import { waitFor } from '../../test/support/lab/wait.js';
import { rowOf, type Row } from '../harness/row.js';
import { inTurns, median } from '../managers/surroundings.js';

const ASK_NAMES = fileURLToPath(new URL('ask-names.js', import.meta.url));
const ROUNDS = 10;
const QUESTIONS_PER_ROUND = 1_000;

/** The time in which a task gets the address of its service, in our swarm and in a stock engine's. */
export async function measureLookUps(lab: Lab): Promise<readonly Row[]> {
  const [host] = (await startCluster(lab, [SWARMD])).hosts as [Host];
  const contenders = [
    { kind: 'ours', dockerd: host.dockerd },
    { kind: 'stock', dockerd: await startStock(lab) },
  ] as const;
  for (const { kind, dockerd } of contenders) await waitFor(`the name to be known in ${kind}`, () => ask(dockerd, 1));
  const { ours = [], stock = [] } = await inTurns(contenders, ROUNDS, ({ dockerd }) =>
    ask(dockerd, QUESTIONS_PER_ROUND),
  );
  return [
    rowOf('look-up: median', 'µs', median(ours.flat()), median(stock.flat())),
    rowOf(`look-up: median of the first ${QUESTIONS_PER_ROUND}`, 'µs', median(ours[0] ?? []), median(stock[0] ?? [])),
  ];
}

async function startStock(lab: Lab): Promise<Dockerd> {
  const { name, address } = await (await lab.network()).namespace();
  const dockerd = await lab.dockerd('stock', { netns: name });
  const docker = lab.cli(installedClis().at(-1)?.path ?? '', dockerd);
  await docker.ok(['swarm', 'init', '--advertise-addr', address]);
  await docker.ok(CREATE_NETWORK);
  await docker.ok([...CREATE_SERVICE, ...words('--name web busybox sleep 1d')]);
  await converged(docker, 'web', 1, WAIT_LIMIT);
  return dockerd;
}

/** Asks from the engine's only container. Returns the times in microseconds. */
async function ask(dockerd: Dockerd, count: number): Promise<readonly number[]> {
  const [pid] = await containerPids(dockerd);
  const args = [`--net=/proc/${pid}/ns/net`, process.execPath, ASK_NAMES, 'web', `${count}`];
  const { code, stdout, stderr } = await runCommand('nsenter', args);
  if (code !== 0) throw new Error(`a look-up on ${dockerd.program.name} failed: ${stderr || 'it got no answer'}`);
  return JSON.parse(stdout) as readonly number[];
}
