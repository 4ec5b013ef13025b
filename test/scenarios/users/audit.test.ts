import { expect, it } from 'vitest';

import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { refuseTooOldManager } from '../../../src/features/manager-release.js';
import { begin } from '../monitoring/logging-swarm.js';
import { admin, channelOf } from './user-access.js';

it('logs as refused only what the user has asked for', async () => {
  const { cluster } = await begin();
  const { run } = admin(cluster);
  await run('user add ci --role view --out ci');
  const asCi = (command: string) => {
    const world = { clock: cluster.clock, channel: channelOf(cluster.manager), checkRelease: refuseTooOldManager };
    return cluster.wait(Object.assign(new TestWorld(), world).run(command));
  };

  expect(await asCi('service ls')).toMatchObject({ code: 0 });
  expect((await run('audit --user ci')).out).not.toContain('refused');

  expect((await asCi('cluster doctor')).err).toContain('admin');
  expect((await run('audit --user ci')).out).toMatch(/cluster doctor.*refused/);
});
