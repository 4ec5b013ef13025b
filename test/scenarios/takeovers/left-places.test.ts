// Each kind of place to which a service can write, in place of each other kind. The simulators cannot find these faults,
// because their projects have the same mounts in every checkout.
import { describe, expect, it } from 'vitest';

import { DATA_PATH, IMAGE } from '../careless/project.js';
import { SERVER_DIRECTORY, type Checkout } from './project.js';
import { ComposeSwarm } from './swarm.js';

/** The source of a bind mount, the key of a volume, or `KEY=NAME` for a volume with a name. Empty for no mount. */
type Place = string;

function checkoutWith(place: Place, service = 'db'): Checkout {
  const [source = '', name] = place.split('=');
  const type = /^[./]/.test(source) ? 'bind' : 'volume';
  const volumes = place === '' ? [] : [{ type, source, target: DATA_PATH } as const];
  const declared = type === 'volume' && place !== '' ? { [source]: name === undefined ? {} : { name } } : {};
  return {
    file: { services: { [service]: { image: IMAGE, restart: 'always', volumes } }, volumes: declared },
    tracked: [],
  };
}

/** Compose runs the database on w2, with its files in this place. */
async function begin(place: Place) {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp('w2', checkoutWith(place));
  const say = async (line: string) => (await swarm.succeed(line)).replaceAll(/\s+/g, ' ');
  const deploy = (next: Place, flags = '', service?: string) =>
    say(`stack deploy shop --yes ${flags} --file ${swarm.checkOut(checkoutWith(next, service))}`);
  return { swarm, say, deploy };
}

describe('a directory of the node', () => {
  const LEFT = `warning: /mnt/pg on w2 may have what was written to ${DATA_PATH}`;

  it.each(['pg', '/mnt/pg2', '/mnt', ''])('is named before a service gets "%s" in its place', async (next) => {
    const { deploy } = await begin('/mnt/pg');
    await deploy('/mnt/pg', '--adopt=app0');
    expect(await deploy('/mnt/pg')).not.toContain('may have what');
    for (const flags of ['--plan', '--lose PRINTED']) {
      const said = await deploy(next, flags);
      expect(said).toContain(LEFT);
      expect(said).toContain(`to keep it, mount it as before: /mnt/pg:${DATA_PATH}`);
    }
  });

  it.each([
    ['./other', true],
    ['./pg', false],
  ])('is named unless the folder %s of the project continues in it', async (folder, isLeft) => {
    const { swarm, deploy } = await begin('/mnt/pg');
    await deploy('/mnt/pg', '--adopt=app0');
    const { file } = checkoutWith(folder);
    const settings = { 'x-swarmkit-folders': { [folder]: { from: isLeft ? 'here' : '/mnt/pg' } } };
    const path = swarm.checkOut({ file: { ...file, ...settings }, tracked: [] });
    const said = await swarm.succeed(`stack deploy shop --yes --file ${path} ${isLeft ? '--lose PRINTED' : ''}`);
    expect(said.includes('warning: /mnt/pg on w2')).toBe(isLeft);
  });

  it('is named as what the takeover uses in place of the path in the file', async () => {
    const { deploy } = await begin('/mnt/pg');
    expect(await deploy('/mnt/new', '--adopt=app0 --plan')).toContain(
      '/mnt/new: not used, because the services keep /mnt/pg on w2',
    );
  });

  it('is not named if the renamed service keeps it', async () => {
    const { deploy } = await begin('/mnt/pg');
    await deploy('/mnt/pg', '--adopt=app0');
    expect(await deploy('/mnt/pg2', '--plan --prune', 'store')).toContain(LEFT);
    expect(await deploy('/mnt/pg', '--plan --prune', 'store')).not.toContain(LEFT);
  });

  it.each(['/var/run/docker.sock', '/srv/app.sock', '/proc', '/dev/dri', '/etc/localtime', '/'])(
    'is not named if it is %s',
    async (path) => {
      const { deploy } = await begin(path);
      await deploy(path, '--adopt=app0');
      expect(await deploy('', '--plan')).not.toContain('may have what');
    },
  );

  it('is named before a rollback leaves it', async () => {
    const { say, deploy } = await begin('/mnt/old');
    await deploy('/mnt/old', '--adopt=app0');
    await deploy('/mnt/pg', '--lose PRINTED');
    expect(await say('stack rollback shop --yes --lose PRINTED')).toMatch(
      /warning: \/mnt\/pg on \w+ may have what was written/,
    );
  });

  it('counts as the place to which a rollback returns', async () => {
    const { swarm, say, deploy } = await begin('/mnt/pg');
    await deploy('/mnt/pg', '--adopt=app0');
    await deploy('pg', '--lose PRINTED');
    await swarm.cluster.step(30_000);
    const said = await say('stack rollback shop --yes --lose PRINTED');
    expect(said).toContain('and shop_db changes to /mnt/pg of its node');
  });
});

describe('a container without a service in the files', () => {
  it.each([
    ['pg', 'other', true],
    ['pg', 'pg', false],
  ])('with "%s" has its volume named if the renamed service lacks it: "%s"', async (live, written, isLeft) => {
    const { swarm, deploy } = await begin(live);
    const file = swarm.checkOut(checkoutWith(written, 'store'));
    const { text } = await swarm.run(`stack deploy shop --adopt=app0 --plan --file ${file}`);
    expect(text.replaceAll(/\s+/g, ' ')).toContain('if store is its new name, keep db for the adoption');
    await swarm.cluster.wait(swarm.compose('w2').stop(swarm.container('w2', 'db')?.id ?? ''));
    const said = await deploy(written, '--adopt=app0 --plan', 'store');
    expect(/warning: app0_pg on w2 .* store starts without it, although app0-db-1 has it/.test(said)).toBe(isLeft);
  });

  it('is told apart if it is from another folder of the same name', async () => {
    const { swarm } = await begin('pg');
    await swarm.composeUp('w2', checkoutWith('', 'cache'), '/srv/other/app0');
    const { text } = await swarm.run(
      `stack deploy shop --adopt=app0 --plan --file ${swarm.checkOut(checkoutWith('pg'))}`,
    );
    expect(text.replaceAll(/\s+/g, ' ')).toContain('started in /srv/other/app0, not in /srv/app0; if that is another');
  });
});

describe('the way back to Compose', () => {
  it.each([
    ['up', 'files', 'write "name: app0_up" under the volume files'],
    ['up=legacy', 'up', 'write "name: legacy" under the volume up'],
    ['up', 'up=other', 'write "name: app0_up" in place of "name: other"'],
    ['up', '', `mount it at ${DATA_PATH} of db, as an external volume`],
    ['./storage', './data', `write ${SERVER_DIRECTORY}/storage in place of ./data`],
    ['/mnt/live', './data', 'write /mnt/live in place of ./data'],
    ['/mnt/live', '/mnt/default', 'write /mnt/live in place of /mnt/default'],
  ])('says what to write if the takeover has kept "%s" for "%s"', async (live, written, remedy) => {
    const { swarm, say, deploy } = await begin(live);
    await deploy(written, '--adopt=app0');
    const unconfirmed = await swarm.run('stack rm shop --to-compose');
    expect(unconfirmed.text.replaceAll(/\s+/g, ' ')).toContain(remedy);
    await say('stack rm shop');
    expect(await say('stack rm shop --to-compose --yes')).toContain(remedy);
  });

  it.each(['up', 'up=legacy', './data', '../shared', '/mnt/live'])(
    'does not warn of "%s" in both files',
    async (place) => {
      const { say, deploy } = await begin(place);
      await deploy(place, '--adopt=app0');
      expect(await say('stack rm shop --to-compose --yes')).not.toContain('Compose starts without');
    },
  );

  it.each([
    ['up', 'files', 'other'],
    ['/mnt/live', '/mnt/default', '/mnt/other'],
  ])('does not warn of "%s" once the stack has left it', async (live, written, next) => {
    const { say, deploy } = await begin(live);
    await deploy(written, '--adopt=app0');
    await deploy(next, '--lose PRINTED');
    expect(await say('stack rm shop --to-compose --yes')).not.toContain('Compose starts without');
  });
});
