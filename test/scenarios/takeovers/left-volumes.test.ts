import { expect, it } from 'vitest';

import { checkoutOf } from './project.js';
import { ComposeSwarm } from './swarm.js';

it('names the anonymous volume that a second takeover would leave, and the remedy keeps it', async () => {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp('w2');
  const cache = swarm.container('w2', 'web')?.mounts.find(({ target }) => target === '/cache')?.source ?? '';
  swarm.files('w2', cache)?.push('row');
  const deploy = `stack deploy app0 --yes --file ${swarm.checkOut(checkoutOf())}`;
  expect(await swarm.succeed(`${deploy} --adopt`)).not.toContain('in its place');
  await swarm.succeed('stack rm app0');
  await swarm.composeUp('w2');
  const plan = (await swarm.succeed(`${deploy} --adopt --plan`)).replaceAll(/\s+/g, ' ');
  expect(plan.match(/Compose's \S+ in its place/g)).toEqual(["Compose's /cache in its place"]);
  expect(plan).toContain(`warning: ${cache} on w2 has`);

  await swarm.composeDown('w2');
  await swarm.succeed(deploy);
  const { localVolumes } = swarm.machine('w2').executor;
  expect([...localVolumes.users.values()].flatMap(({ volumes }) => volumes)).toContain(cache);
});
