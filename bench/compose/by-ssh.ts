/** Deploys a changed `examples/shop` by ssh with Compose and with swarmctl, in turns, and sends the rows to its parent. */
import { readFile, writeFile } from 'node:fs/promises';

import { words } from '../../test/support/engines/docker-cli.js';
import { Lab } from '../../test/support/lab/lab.js';
import { Laptop } from '../../test/support/lab/laptop.js';
import { addSwarmd, MACHINES, startMachine } from '../../test/support/installation/machines.js';
import { importPostgres } from '../../test/support/images/postgres-image.js';
import { REPOSITORY } from '../../test/support/runner/repository.js';
import { missing, NEWEST_CLI } from '../../test/support/runner/requirements.js';
import { SlowLink } from '../../test/support/lab/slow-link.js';
import { SWARMCTL } from '../../test/support/lab/swarmctl.js';
import { setting } from '../harness/quick.js';
import { rowOf } from '../harness/row.js';
import { median } from '../managers/surroundings.js';

const ROUNDS = setting('BENCH_ROUNDS', { usual: 5, quick: 1 });
const ROUND_TRIP_MS = 50;

/** Two containers of Compose cannot share a published port, so each takes one of a range. */
const FOR_COMPOSE = "services:\n  web:\n    ports: !override ['8080-8083:8080']\n";

const lacking = missing({ ...MACHINES, newestClients: true, postgres: true, ssh: true });
if (lacking.length > 0) {
  process.stderr.write(`skipped: ssh: ${lacking.join('; ')}. On Debian, "npm test" installs what is missing\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const network = await lab.network();
  const [own, plain, manager] = await Promise.all([
    startMachine(lab, network, 'laptop'),
    startMachine(lab, network, 'plain'),
    startMachine(lab, network, 'manager').then((machine) => addSwarmd(lab, machine)),
  ]);
  await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
  await importPostgres('postgres:17', lab.makeDirectory(), [plain.engine, manager.engine]);
  const wayTo = async (server: typeof plain, program: string, args: string) => {
    await server.engine.ok(words('tag busybox busybox:musl'));
    const laptop = await Laptop.start(lab, own, server, { hasRegistry: false });
    const link = await SlowLink.open(network.address, { host: server.address, port: 22 }, ROUND_TRIP_MS);
    await laptop.addSshContext('far', link.address);
    await laptop.copy(`${REPOSITORY}/examples/shop`);
    await writeFile(`${laptop.checkout}/.env`, 'DB_PASSWORD=secret\n');
    await writeFile(`${laptop.checkout}/ports.yaml`, FOR_COMPOSE);
    const page = `${laptop.checkout}/app/www/cgi-bin/index.cgi`;
    const code = await readFile(page, 'utf8');
    const [seconds, logins]: [number[], number[]] = [[], []];
    const deploy = async (round: number): Promise<void> => {
      await writeFile(page, code.replace('shop 1', `shop ${round}`));
      const [startMs, before] = [performance.now(), laptop.logins];
      const result = await laptop.run(`--context far ${args}`, program);
      if (result.code !== 0) throw new Error(`${program} ${args}: ${result.stderr}`);
      // The first round only brings both to the state that the others begin with.
      if (round === 0) return;
      seconds.push((performance.now() - startMs) / 1_000);
      logins.push(laptop.logins - before);
    };
    return { deploy, seconds, logins };
  };
  const compose = await wayTo(plain, NEWEST_CLI, 'compose -f compose.yaml -f ports.yaml up --build --wait');
  const ours = await wayTo(manager, SWARMCTL, 'stack deploy shop --yes');
  for (let round = 0; round <= ROUNDS; round++) {
    for (const way of round % 2 === 0 ? [compose, ours] : [ours, compose]) await way.deploy(round);
  }
  const rows = [
    rowOf(
      "a changed shop by ssh, beside Compose (goal: Compose's time)",
      's',
      median(ours.seconds),
      median(compose.seconds),
    ),
    rowOf('logins by ssh', '', median(ours.logins), median(compose.logins)),
  ];
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();
