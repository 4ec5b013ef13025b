import { expect, it } from 'vitest';

import { PRINTED } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { isAsideName } from '../../../src/features/data/model/index.js';
import { BROKEN_CONF, checkoutOf, CRASHING_TAG, SERVER_DIRECTORY } from './project.js';
import { ComposeSwarm } from './swarm.js';

const NODE = 'w2';
const CONF = `${SERVER_DIRECTORY}/conf`;
const KEPT = ['files/srv/ledger/db.sqlite3', 'container.log:started'];

/** Each simulated file has 100 MB. */
const OVER_THE_LIMIT = Array.from({ length: 11 }, (_, at) => `/srv/cache/${at}`);

/** Compose runs the project, and `web` has a log and these files outside its volumes. */
async function begin(files = ['/srv/ledger/db.sqlite3']) {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp(NODE);
  swarm.container(NODE, 'web')?.files.push(...files);
  swarm.container(NODE, 'web')?.log.push('started');
  const { localVolumes } = swarm.machine(NODE).executor;
  return {
    swarm,
    localVolumes,
    adopt: (checkout = checkoutOf()) =>
      `stack deploy app0 --adopt --yes --lose ${PRINTED} --file ${swarm.checkOut(checkout)}`,
    states: () => [...swarm.compose(NODE).containers.values()].map(({ state }) => state),
    oldCopies: () => [...localVolumes.volumes].flatMap(([name, volume]) => (isAsideName(name) ? [volume.files] : [])),
  };
}

it.each([
  ['data', '/srv/ledger/db.sqlite3', 1, ['running', 'running']],
  ['a cache', '/srv/cache/page', 0, []],
])('needs a loss to be named only for data outside the volumes: %s', async (_, file, code, left) => {
  const { swarm, states } = await begin([file]);
  const outcome = await swarm.run(`stack deploy app0 --adopt --yes --file ${swarm.checkOut(checkoutOf())}`);
  expect([outcome.code, states()]).toEqual([code, left]);
  expect(outcome.text.includes('docker cp app0-web-1:/srv/ledger -')).toBe(code === 1);
});

it('says in the plan and in the result where the files and the log are', async () => {
  const { swarm, adopt, states, oldCopies } = await begin();
  const told = await swarm.succeed(`${adopt()} --verbose`);
  expect(told).toMatch(/are set aside on w2.*\n {2}app0-web-1: the stack starts without its files in \/srv\/ledger\n/);
  for (const result of [told, await swarm.succeed('stack follow app0 --verbose')])
    expect(result).toMatch(/in these volumes on w2:\n {2}app0-web-1\.swarmkit-old-[\d-]+\n/);
  expect([states(), oldCopies()]).toEqual([[], [KEPT]]);
});

it.each([
  ['keep', 12],
  ['discard', 11],
])('stops nothing until the user has chosen to %s large files', async (choice, count) => {
  const { swarm, adopt, states, oldCopies } = await begin(OVER_THE_LIMIT);
  expect(await swarm.run(adopt())).toEqual({ code: 1, text: expect.stringContaining('add --large-files keep') });
  expect(states()).toEqual(['running', 'running']);
  await swarm.succeed(`${adopt()} --large-files ${choice}`);
  expect(oldCopies()[0]).toHaveLength(count);
});

it('keeps the container while the disk is full, also across a power cut', async () => {
  const { swarm, localVolumes, adopt, states, oldCopies } = await begin();
  localVolumes.disk = 'full';
  expect(await swarm.succeed(adopt())).toMatch(/keeps trying to remove them: .*no space left/);
  expect((await swarm.run('cluster doctor')).text).toContain('no space left');
  swarm.cluster.crash(swarm.machine(NODE), 'machine');
  swarm.cluster.start(swarm.machine(NODE));
  await swarm.cluster.step(30_000);
  expect(states()).toEqual(['exited']);
  localVolumes.disk = 'well';
  await swarm.cluster.step(30_000);
  expect([states(), oldCopies()]).toEqual([[], [KEPT]]);
});

it('takes a broken file out of the folder before it starts Compose again', async () => {
  const { swarm, adopt, states, oldCopies } = await begin();
  const failed = await swarm.run(adopt(checkoutOf({ conf: [BROKEN_CONF] })));
  expect(failed).toEqual({ code: 1, text: expect.stringContaining('app0 run again') });
  // Each task also writes a file of its own.
  const settings = swarm.files(NODE, CONF)?.filter((name) => name.endsWith('.conf'));
  expect([settings, states(), oldCopies()]).toEqual([['site.conf'], ['running', 'running'], []]);
  await swarm.succeed(adopt(checkoutOf({ conf: ['new.conf'] })));
  expect(swarm.files(NODE, CONF)).toEqual(expect.arrayContaining(['site.conf', 'new.conf']));
});

it('names a container that does not stay up, and says what to do', async () => {
  const { swarm, adopt } = await begin();
  swarm.compose(NODE).script = { crashes: ({ service }) => service === 'web' };
  const { text } = await swarm.run(adopt(checkoutOf({ tag: CRASHING_TAG })));
  expect(text).toContain('NOT run as before:\napp0-web-1 keeps restarting: see why with docker logs app0-web-1 on w2');
  expect(text).not.toContain('run again');
});
