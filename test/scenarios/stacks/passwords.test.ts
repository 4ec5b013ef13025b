import { describe, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { PasswordSwarm } from './password-swarm.js';

/** Each seed is an order of `STEPS` moves. */
const SEEDS = Number(process.env['PASSWORD_SEEDS'] ?? 2);
const STEPS = 40;

const PASSWORDS = ['first', 'second', 'third'];
const WARNING = /warning: .*(password|first start)/i;

/** The commands of the swarm. Each returns what it has said before it asked. */
const COMMANDS: Readonly<Record<string, (shop: PasswordSwarm) => Promise<string>>> = {
  deploy: (shop) => shop.deploy(),
  'deploy web': (shop) => shop.deploy(['web']),
  'deploy db': (shop) => shop.deploy(['db']),
  stop: (shop) => shop.run('stack stop shop'),
  start: (shop) => shop.run('stack start shop'),
  backup: (shop) => shop.backUp(),
  restore: (shop) => shop.restore(),
  'restore files': (shop) => shop.restore('--method files'),
  'restore dump': (shop) => shop.restore('--method dump'),
  'restore oldest': (shop) => shop.restore(`--snapshot ${shop.swarm.snapshots[0]?.id}`),
  undo: (shop) => shop.restore('--undo'),
  rollback: (shop) => shop.run('stack rollback shop'),
  'rollback web': (shop) => shop.run('service rollback shop_web'),
  'rollback db': (shop) => shop.run('service rollback shop_db'),
};

/** Steps 1 and 2 of the guide. */
async function changePassword(shop: PasswordSwarm, password: string): Promise<string> {
  shop.inData = password;
  await shop.store(password);
  return shop.deploy(['db', 'web'], true);
}

it.each(Array.from({ length: SEEDS }, (_, at) => at + 1))(
  'locks the application out only by a restore, which warns, in the order of seed %i',
  { timeout: 300_000 },
  async (seed) => {
    const random = new SeededRandom(seed);
    const pick = <T>(all: readonly T[]): T => all[Math.floor(random.float() * all.length)] as T;
    const shop = await PasswordSwarm.start();
    const order: string[] = [];
    let refusals = 0;
    for (let step = 0; step < STEPS; step++) {
      if (random.float() < 0.3) {
        await shop.store(pick(PASSWORDS));
        order.push(`store ${shop.stored}`);
      }
      if (random.float() < 0.2 && !shop.isStopped) {
        await changePassword(shop, pick(PASSWORDS));
        order.push(`change to ${shop.inData}`);
      }
      // Most users repair a lockout, in the database.
      if (shop.isLockedOut && !shop.isStopped && random.float() < 0.7) {
        for (const password of PASSWORDS) if (shop.isLockedOut) shop.inData = password;
        order.push(`alter ${shop.inData}`);
      }
      const [name, command] = pick(Object.entries(COMMANDS));
      order.push(name);
      const worked = !shop.isLockedOut;
      const said = await command(shop);
      expect(said).not.toMatch(/second|third|=first|:first/);
      if (said.includes('--lose')) refusals++;
      if (!worked || !shop.isLockedOut) continue;
      expect(name, order.join(', ')).toMatch(/^(restore|undo)/);
      expect(said, order.join(', ')).toMatch(WARNING);
    }
    expect(refusals).toBeGreaterThan(0);
    expect(shop.swarm.cluster.errors).toEqual([]);
  },
);

describe('a restore', () => {
  it('says nothing of passwords if none has changed, or if its dump sets the new one', async () => {
    const shop = await PasswordSwarm.start();
    expect(await shop.deploy()).toBe('');
    expect(await shop.restore()).toMatch(/^shop_pg on m1 gets snapshot f0001(?![^]*password)/);
    await changePassword(shop, 'second');
    expect(await shop.restore()).toMatch(/^shop_pg on m1 gets snapshot d0001(?![^]*password)/);
    expect(shop.isLockedOut).toBe(false);
    expect(await shop.restore('--method files')).toMatch(/warning: .*have changed since.*--method dump/);
    expect(await shop.restore('--undo')).toMatch(/warning: .*passwords of its earlier files/);
  });

  it('names the newest dump if the backup is of a stopped database', async () => {
    const shop = await PasswordSwarm.start();
    await shop.run('stack stop shop');
    await shop.backUp();
    await shop.run('stack start shop');
    await changePassword(shop, 'second');
    expect(await shop.restore()).toMatch(/warning: .*unknown whether.*locked out: --snapshot d0001 takes the dump/);
    expect(shop.isLockedOut).toBe(true);
    await shop.restore('--snapshot d0001');
    expect(shop.isLockedOut).toBe(false);
  });

  it('warns of files from a time when only the variable had changed', async () => {
    const shop = await PasswordSwarm.start();
    await shop.store('second');
    await shop.deploy(['db', 'web'], true);
    await shop.backUp();
    shop.inData = 'second';
    expect(await shop.restore()).toMatch(/warning: .*rejected those of the service's variables.*--method dump/);
  });

  it("warns of a client whose password the database's variables lack", async () => {
    for (const changed of ['web', 'db'] as const) {
      const shop = await PasswordSwarm.start();
      await shop.store('second');
      await shop.deploy([changed], true);
      expect(await shop.restore()).toContain('warning: the password of shop_web is not in the variables of shop_db');
    }
  });

  it('warns if the stack is gone', async () => {
    const shop = await PasswordSwarm.start();
    await shop.swarm.succeed('service rm shop_db');
    expect((await shop.swarm.run('data restore shop_pg', 'n')).err).toContain('deploy it with those');
  });
});

describe('a new password of a database', () => {
  const FIRST_START = 'shop_db reads POSTGRES_PASSWORD only at its first start';

  it('is refused with the command that sets it, also while the service has no task', async () => {
    const shop = await PasswordSwarm.start();
    await shop.swarm.succeed('service scale shop_db=0');
    await shop.swarm.cluster.step(30_000);
    await shop.store('second');
    expect(await shop.deploy()).toMatch(/only at its first start.*swarmctl task exec shop_db.1 .*psql.* --lose/);
  });

  it('is refused for a client alone, unless that changes to another account', async () => {
    const shop = await PasswordSwarm.start();
    await shop.store('second');
    expect(await shop.deploy(['web'])).toMatch(/shop_web would have another password in DATABASE_URL.* --lose/);
    await shop.swarm.succeed('service update shop_web --env DATABASE_URL=postgres://reader:third@db/shop');
  });

  it('is refused if the stack was removed, and has left its volume, where the old one is not', async () => {
    const shop = await PasswordSwarm.start();
    await shop.swarm.succeed('stack rm shop');
    await shop.store('second');
    expect(await shop.deploy()).toMatch(new RegExp(`${FIRST_START}.*shop_pg has had another value.* --lose`));
    await shop.store('first');
    expect(await shop.deploy()).toBe('');
    expect([shop.isStopped, shop.isLockedOut]).toEqual([false, false]);
  });

  it('is accepted if the server has never run, and so has no files', async () => {
    const { swarm } = await PasswordSwarm.start();
    swarm.service = { prepareError: 'no password' };
    await swarm.succeed('service create --name new --image postgres:17 --volume new:/var/lib/postgresql/data --detach');
    await swarm.cluster.step(10_000);
    expect((await swarm.succeed('service update new --env-add POSTGRES_PASSWORD=a --detach')).err).toBe('');
  });

  it('is not taken back by an automatic rollback', async () => {
    const shop = await PasswordSwarm.start();
    const { swarm } = shop;
    await swarm.succeed('service update shop_web --label-add com.swarmkit.stack.on-failure=rollback');
    await swarm.cluster.step(60_000);
    shop.inData = 'second';
    await swarm.succeed('service update shop_db --env-add POSTGRES_PASSWORD=second --lose PRINTED --detach');
    swarm.service = { runMs: 100, exitCode: 1 };
    await swarm.succeed('service update shop_web --env DATABASE_URL=postgres://shop:second@db/shop --detach');
    await swarm.cluster.step(120_000);
    expect([shop.isLockedOut, (await swarm.run('cluster doctor')).out]).toEqual([
      false,
      expect.stringMatching(/only\s+a\s+user\s+can\s+accept/),
    ]);
  });

  it('may move into a secret, whose new data are refused', async () => {
    const { swarm } = await PasswordSwarm.start();
    const store = (command: string, input: string) => swarm.begin(`secret ${command} --file -`, { input }).end();
    await store('create pw --label com.swarmkit.versions=3', 'first\n');
    await swarm.succeed('service update shop_db --secret-add pw --env POSTGRES_PASSWORD_FILE=/run/secrets/pw');
    const typo = await swarm.run('service update shop_web --env DATABASE_URL=postgres://shop:typo@db/shop');
    expect([typo.code, typo.err]).toEqual([1, expect.stringContaining('another password in DATABASE_URL')]);
    const { code, err } = await store('update pw', 'other');
    expect([code, err]).toEqual([1, expect.stringContaining('shop_db reads POSTGRES_PASSWORD_FILE only at its first')]);
    expect((await store(`update pw --label-add com.swarmkit.lose=${printedIds(err)}`, 'other')).code).toBe(0);
    expect((await swarm.succeed('secret inspect pw')).out).not.toContain('com.swarmkit.lose');
  });
});
