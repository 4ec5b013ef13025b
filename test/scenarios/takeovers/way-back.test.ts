import { expect, it } from 'vitest';

import { Code, SwarmError } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { stackFile } from '../copies/project.js';
import { checkoutOf, SERVER_DIRECTORY } from './project.js';
import { ComposeSwarm } from './swarm.js';

const BACK = 'stack rm shop --to-compose --yes';
const HASH = 'com.docker.compose.config-hash';

/** The stack `shop` has taken over the project on w2. */
async function begin() {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp('w2');
  const volumesOn = (node: string) => swarm.machine(node).executor.localVolumes;
  const pg = () => volumesOn('w2').volumes.get('app0_pg');
  Object.assign(pg()?.labels ?? {}, { [HASH]: '1' });
  pg()?.files.push('row');
  await swarm.succeed(`stack deploy shop --adopt --yes --file ${swarm.checkOut(checkoutOf())}`);
  const asides = () =>
    [...volumesOn('w2').volumes].flatMap(([name, { files }]) => (name.startsWith('app0_pg.') ? [files] : []));
  const moveAway = async () => {
    await swarm.succeed('data move app0_pg --to w3');
    await swarm.cluster.step(5_000);
  };
  return { swarm, volumesOn, pg, asides, moveAway };
}

it('takes the members of a replicated group back by the steps that its refusal names', async () => {
  const swarm = await new ComposeSwarm().start();
  const file = stackFile({ kind: 'fixed primary', hasBackups: false }, { replicas: 1 });
  await swarm.succeed(`stack deploy shop --yes --file ${swarm.checkOut({ file, tracked: [] })}`);
  const { text } = await swarm.run(BACK);
  const [, ...steps] = /first run swarmctl (.*), and then swarmctl (.*) NODE/.exec(text) ?? expect.fail(text);
  await swarm.succeed(`${steps[0]}`);
  await swarm.succeed(`${steps[1]} w2`);
  expect(await swarm.succeed(BACK)).toContain('run on w2');
});

it('deletes an outdated copy that nobody has written to', async () => {
  const { swarm, asides, moveAway } = await begin();
  await moveAway();
  expect(await swarm.succeed(BACK)).toContain('move volume app0_pg to w2, and delete the outdated copy there');
  expect(asides()).toEqual([]);
});

it('sets a copy aside that Compose has written to after the move, once that loss is named', async () => {
  const { swarm, pg, asides, moveAway } = await begin();
  await moveAway();
  await swarm.succeed('stack rm shop');
  pg()?.files.push('newer row');
  const refused = await swarm.run(`${BACK} --lose other@000000`);
  expect([refused.code, asides()]).toEqual([1, []]);
  expect(refused.text).toContain('swarmctl task cp');
  const said = await swarm.succeed(`${BACK} --lose ${printedIds(refused.text)}`);
  expect(said).toContain('move volume app0_pg to w2, and set the copy there aside');
  expect(said).toContain('warning: app0_pg on w2 has what something outside the swarm has written after a move');
  expect(said).toMatch(/the replaced files are kept in volume app0_pg.swarmkit-old-\S+ on w2/);
  expect(asides()).toEqual([expect.arrayContaining(['newer row'])]);
  expect(pg()?.files).not.toContain('newer row');
});

it('does not replace a volume that the stack has never used', async () => {
  const { swarm, volumesOn } = await begin();
  const labels = 'com.docker.stack.namespace=shop,com.swarmkit.data=stay';
  await swarm.succeed('data assign shop_extra --node w3 --yes');
  await swarm.succeed(`service create --name shop_more --image a --volume shop_extra:/extra --label ${labels}`);
  volumesOn('w2').volumes.set('shop_extra', { labels: {}, files: ['foreign'], mounts: [] });
  const text = expect.stringContaining('nothing was removed: w2 has a volume shop_extra that the stack has never used');
  expect(await swarm.run(BACK)).toEqual({ code: 1, text });
  expect(swarm.files('w2', 'shop_extra')).toEqual(['foreign']);
});

it("hands a volume back without Compose's hash", async () => {
  const { swarm, pg } = await begin();
  const said = await swarm.succeed(BACK);
  expect(said).toMatch(/docker compose up -d --build\n?$/);
  expect(pg()?.labels).toMatchObject({ 'com.docker.compose.project': 'app0' });
  expect(pg()?.labels).not.toHaveProperty([HASH]);
  expect(pg()?.files).toContain('row');
});

it('continues after it was interrupted while the files were in another volume', async () => {
  const { swarm, volumesOn, pg, asides } = await begin();
  const volumes = volumesOn('w2');
  const create = volumes.create.bind(volumes);
  volumes.create = (name, labels, signal) =>
    name === 'app0_pg' ? Promise.reject(new SwarmError(Code.INTERNAL, 'disk error')) : create(name, labels, signal);
  expect(await swarm.run(BACK)).toEqual({ code: 1, text: expect.stringContaining('do not start Compose yet') });
  expect(await swarm.succeed('data ls')).toMatch(/app0_pg +w2 +missing/);
  volumes.create = create;
  expect(await swarm.succeed(BACK)).not.toContain('is gone');
  expect([pg()?.files, asides()]).toEqual([expect.arrayContaining(['row']), []]);
});

it('prints a command that takes no answer, if a volume keeps its hash', async () => {
  const { swarm, volumesOn } = await begin();
  volumesOn('w2').addUser('dump', { volumes: ['app0_pg'], isTask: false, isRunning: () => false });
  const said = await swarm.succeed(BACK);
  expect(said).toContain('Compose may offer to recreate app0_pg, which deletes the data: answer no');
  expect(said).toContain('docker compose up -d --build </dev/null');
});

it("compares the server's .env with the stored variables before it asks", async () => {
  const { swarm, volumesOn } = await begin();
  await swarm.succeed('stack env set shop SAME=1 PASSWORD=second');
  const plan = async (text: string) => {
    volumesOn('w2').envFiles.set(`${SERVER_DIRECTORY}/.env`, text);
    return (await swarm.run('stack rm shop --to-compose')).text;
  };
  const said = await plan('SAME=1\nPASSWORD=first\n');
  expect(said).toMatch(/warning: .env on w2 lacks the stored value of PASSWORD,.*nothing was changed/s);
  const refused = await swarm.run('stack rm shop --to-compose --yes --lose other@000000');
  expect([refused.code, refused.text]).toEqual([1, expect.stringContaining('--lose .env@')]);
  expect(said).not.toMatch(/first|second/);
  expect(await plan('SAME=1\nPASSWORD=second\n')).not.toContain('.env');
});

it('warns once of a folder that was written to after a move', async () => {
  const { swarm } = await begin();
  await swarm.succeed('data move shop_folder.conf --to w3 --yes');
  await swarm.cluster.step(5_000);
  swarm.files('w2', `${SERVER_DIRECTORY}/conf`)?.push('by cron');
  const said = (await swarm.succeed(BACK)).replaceAll(/\s+/g, ' ');
  expect(said).toMatch(/conf.* will be set aside/);
  expect(said).not.toContain('stays there unused');
});

it('finds a folder that its host writes to after a move, until that is dismissed', async () => {
  const { swarm } = await begin();
  const doctorAfter = async (minutes: number) => {
    await swarm.cluster.step(minutes * 60_000);
    return (await swarm.run('cluster doctor --verbose')).text.replaceAll(/\s+/g, ' ');
  };
  await swarm.succeed('data move shop_folder.conf --to w3 --yes');
  expect(await doctorAfter(6)).not.toContain('something has written');
  swarm.files('w2', `${SERVER_DIRECTORY}/conf`)?.push('by cron');
  const said = await doctorAfter(6);
  expect(said).toContain(`something has written to ${SERVER_DIRECTORY}/conf on w2 since its files moved to w3`);
  await swarm.succeed(`cluster dismiss ${/data-folder:\S+/.exec(said)?.[0]}`);
  expect(await doctorAfter(6)).not.toContain('something has written');
});

it('warns before it asks if the server no longer has the project', async () => {
  const { swarm, volumesOn } = await begin();
  const plan = async () => (await swarm.run('stack rm shop --to-compose')).text;
  expect(await plan()).not.toContain('found no Compose file');
  volumesOn('w2').envFiles.clear();
  expect(await plan()).toContain(`warning: found no Compose file in ${SERVER_DIRECTORY} on w2`);
});
