import { expect, it } from 'vitest';

import { checkoutOf } from './project.js';
import { ComposeSwarm } from './swarm.js';

it('names the anonymous volume that a second takeover would leave, and the remedy keeps it', async () => {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp('w2');
  const cache = swarm.container('w2', 'web')?.mounts.find(({ target }) => target === '/cache')?.source ?? '';
  const deploy = `stack deploy app0 --yes --file ${swarm.checkOut(checkoutOf())}`;
  expect(await swarm.succeed(`${deploy} --adopt`)).not.toContain('leaves the files');
  await swarm.succeed('stack rm app0');
  await swarm.composeUp('w2');
  const notes = (await swarm.succeed(`${deploy} --adopt --plan`)).match(/Compose's \S+ and leaves [^:]*/g);
  expect(notes).toEqual([`Compose's /cache, and leaves the files that it had there in ${cache}`]);

  await swarm.composeDown('w2');
  await swarm.succeed(deploy);
  const { localVolumes } = swarm.machine('w2').executor;
  expect([...localVolumes.users.values()].flatMap(({ volumes }) => volumes)).toContain(cache);
});
