import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { ServiceDialogue } from './dialogue.test-helper.js';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run(
    'nodes w1',
    'network create --name ingress --ingress',
    'image crash ends=1s exit=1',
    'image sick start=3s unhealthy',
  );
  await run('image migrate:1 ends=1s', 'image migrate:2 ends=5s');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
}

/** Declares the services, deploys them, and returns what is printed. */
async function release(...services: readonly string[]): Promise<string> {
  await run(...services.map((service) => `declare ${service}`));
  return await dialogue.answer('deploy');
}

/** The images that run once all is calm. */
async function running(): Promise<readonly string[]> {
  await run('advance 2m');
  return [...(await dialogue.answer('images')).matchAll(/ {2}(\S+)$/gm)].map(([, image = '']) => image);
}

describe('a failed deployment', () => {
  it.for(['crash', 'sick'])('goes back by itself from the image %s, to the last version that served', async (bad) => {
    await release('web web:1 replicas=2');
    await run('advance 1m');
    await release('web web:2 replicas=2');
    expect(await release(`web ${bad} replicas=2`)).toMatch(/swarmctl: shop_web: .*shop is back on revision 2\.\n/s);
    expect(await running()).toEqual(['web:2', 'web:2']);
  });

  it('stops no old task that its replacement was to relieve', async () => {
    await release('web web:1 start-first');
    expect(await release('web sick start-first')).not.toMatch(/shop_web\.1 +stopping/);
    expect(await running()).toEqual(['web:1']);
  });

  it('takes the other services back too, but neither the migration nor a new service', async () => {
    await release('migrate migrate:1 job', 'web web:1 after=migrate');
    const printed = await release('migrate migrate:2 job', 'web web:2 after=migrate', 'worker crash');
    expect(printed).toContain('shop is back on revision 1. The migration stays. shop_worker is new, and stays.');
    expect(await running()).toContain('web:1');
  });

  it.for(['port=80', 'volume=files com.swarmkit.data=stay', 'port=80 volume=files'])(
    'removes a new service that has taken the place of an old one with %s',
    async (place) => {
      await release(`web web:1 ${place}`);
      await run('image web:sick start=3s unhealthy', 'declare web', `declare www web:sick ${place}`);
      expect(await dialogue.answer('deploy --prune')).toContain('shop is back on revision 1.\n');
      expect(await running()).toEqual(['web:1']);
    },
  );

  it('removes a new service in front of an old one, which gets its port back', async () => {
    await release('web web:1 port=80');
    expect(await release('web web:1', 'front crash port=80')).toContain('shop is back on revision 1.\n');
    expect(await running()).toEqual(['web:1']);
  });

  it('takes the rollback of a script as done, and only the next one as a further step', async () => {
    await release('web web:1');
    await release('web web:2');
    await release('web crash');
    await run('stack rollback shop --yes');
    expect(await running()).toEqual(['web:2']);
    await run('stack rollback shop --yes');
    expect(await running()).toEqual(['web:1']);
  });

  it('stays as it is if the file asks for a pause', async () => {
    await release('web web:1', 'api api:1');
    const printed = await release('web crash', 'api api:2 pauses');
    expect(printed).toContain('to go back: swarmctl stack rollback shop --to 1');
    expect(await running()).toContain('api:2');
  });

  it("leaves a single update to Docker's defaults", async () => {
    await release('web web:1');
    await run('advance 1m', 'service update shop_web --image sick');
    expect(await running()).not.toContain('web:1');
  });
});

describe('going back is unsafe', () => {
  const MIGRATED = ['migrate migrate:2 job', 'web sick after=migrate'];

  it('if the old version has not run since the migration', async () => {
    await release('migrate migrate:1 job', 'web web:1 after=migrate');
    await run('stack stop shop web');
    expect(await release(...MIGRATED)).toContain('not rolled back: the old version of shop_web has not run since');
    expect(await running()).not.toContain('web:1');
  });

  it('if the old version has crashed on the new schema', async () => {
    await release('migrate migrate:1 job', 'web web:1 after=migrate replicas=2');
    await run('advance 5m', 'declare migrate migrate:2 job', 'declare web sick after=migrate replicas=2');
    await run('deploy --detach');
    await run('advance 8s', 'fail shop_web.2#1', 'advance 1m');
    expect(await dialogue.answer('stack follow shop')).toContain('the old version of shop_web has crashed since');
  });

  it('if the new image has changed the files of its own volume', async () => {
    await release('db db:1 volume=pg');
    const printed = await release('db crash volume=pg');
    expect(printed).toContain('the new image of shop_db has changed files in volume pg; there is no backup');
    expect(await running()).not.toContain('db:1');
  });

  it.for([
    ['', 'volume=files', 'port'],
    ['volume=files', 'volume=files', 'has changed files in volume files'],
    ['after=migrate', 'after=migrate', 'has not run since the migration'],
  ])('if a service with "%s" was renamed to one with "%s"', async ([before, after, why]) => {
    await release('migrate migrate:1 job', `web web:1 port=80 ${before}`.trim());
    await run('declare web', 'declare migrate migrate:2 job', `declare www crash port=80 ${after}`);
    expect(await dialogue.answer('deploy --prune')).toMatch(new RegExp(`not rolled back: .*${why}`, 's'));
    expect(await running()).not.toContain('web:1');
  });

  it('if the task that has changed them was rejected since', async () => {
    await run('node update w1 --label-add zone=north', 'image late start=30s unhealthy');
    await release('db db:1 volume=pg', 'web web:1');
    await run('declare db db:2 volume=pg zone=north', 'declare web late', 'deploy --detach', 'advance 20s');
    await run('node update w1 --label-rm zone');
    expect(await running()).not.toContain('db:1');
    expect(await dialogue.answer('stack follow shop')).toContain('has changed files in volume pg');
  });

  it.for(['sick', 'absent'])(
    'if the deployment before has changed them, and this one has the image %s',
    async (bad) => {
      await run('image absent missing');
      await release('db db:1 volume=pg');
      await release('db crash volume=pg');
      expect(await release(`db ${bad} volume=pg`)).toContain('has changed files in volume pg');
      expect(await running()).not.toContain('db:1');
    },
  );

  it('if the user has accepted that a new database server fails until its restore', async () => {
    const mount = 'volume=pg:/var/lib/postgresql/data';
    await release(`db postgres:17 ${mount}`);
    await run('image postgres:18 start=3s unhealthy', 'declare db postgres:18 volume=pg:/var/lib/postgresql');
    expect(await dialogue.answer('deploy --lose PRINTED')).toContain('not rolled back: the deployment has changed');
  });

  it('but not if the new task has only waited for its turn', async () => {
    await run('image db:2 pull=5m');
    await release('db db:1 volume=pg', 'web web:1');
    expect(await release('db db:2 volume=pg', 'web crash')).toContain('shop is back on revision 1.');
  });

  it('but not if it has left them alone', async () => {
    await release('db db:1 volume=pg');
    expect(await release('db sick volume=pg')).toContain('shop is back on revision 1.');
    expect(await running()).toEqual(['db:1']);
  });
});

describe('a replica count that somebody has raised', () => {
  const three = (image: string): readonly string[] => [image, image, image];

  beforeEach(async () => {
    await release('web web:1');
    await release('web web:2');
    await run('service scale shop_web=3', 'advance 1m');
  });

  it('stays in a rollback, which goes to the previous version', async () => {
    await run('stack rollback shop --yes');
    expect(await running()).toEqual(three('web:1'));
  });

  it('stays in deployments and their automatic rollbacks', async () => {
    await release('web web:3');
    await release('web crash');
    expect(await running()).toEqual(three('web:3'));
  });

  it('ends when the file has another number', async () => {
    await release('web web:2 replicas=3');
    await release('web web:2');
    expect(await running()).toEqual(['web:2']);
  });

  it('is no version of its own once it is lowered again', async () => {
    await run('service scale shop_web=1', 'advance 1m', 'stack rollback shop --yes');
    expect(await running()).toEqual(['web:1']);
  });

  it("stays in a service's rollback from a failed update", async () => {
    await run('service update shop_web --image sick', 'advance 20s', 'service scale shop_web=4', 'advance 20s');
    await run('service rollback shop_web');
    expect(await running()).toEqual([...three('web:2'), 'web:2']);
  });
});

describe('a migration that is stopped from outside, and exits with 0', () => {
  it('has failed, and the new version does not start', async () => {
    await release('migrate migrate:1 job', 'web web:1 after=migrate');
    await run('declare migrate migrate:2 job', 'declare web web:2 after=migrate', 'deploy --detach', 'advance 3s');
    expect(await dialogue.answer('stop shop_migrate.0')).toContain('failed on w1: it was interrupted');
    expect(await running()).toEqual(['web:1']);
  });
});
