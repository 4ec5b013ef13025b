import { describe, expect, it } from 'vitest';

import type { SimCluster } from '../../../src/sim/cluster.js';
import { by } from '../../../src/store/index.js';
import { imageOf, swarm } from '../harness/operated-swarm.js';

const IN_STACK = '--label com.docker.stack.namespace=shop';
const GOES_BACK = '--label com.swarmkit.stack.on-failure=rollback';

function imageOfWeb(cluster: SimCluster): string {
  return cluster.view((tx) => imageOf(tx.find('service', by.name('web'))[0]?.spec?.task));
}

describe('a stack that rolls back by itself', () => {
  it('trusts a revision with a finished migration, also after a reboot', async () => {
    const { cluster, service, after, reboot } = await swarm();
    await service(`create --name web --image v1 ${IN_STACK} ${GOES_BACK}`);
    await service(`create --name migration --image ends --restart-condition failure ${IN_STACK}`);
    await after(150);
    await reboot();
    await after(60);
    await service('update web --image missing');
    expect(await after(60)).toEqual([expect.stringContaining('rolled back to revision 1')]);
    expect(imageOfWeb(cluster)).toBe('v1');
  });

  it('says that its rollback is too large, and holds up no other stack', async () => {
    const { cluster, service, after } = await swarm();
    const large = `--label com.docker.stack.namespace=large ${GOES_BACK} --env TEXT=${'x'.repeat(200_000)}`;
    for (const name of ['a', 'b', 'c', 'd']) await service(`create --name ${name} --image v1 ${large}`);
    await service(`create --name web --image v1 ${IN_STACK} ${GOES_BACK}`);
    await after(60);
    for (const name of ['a', 'b', 'c', 'd']) await service(`update ${name} --image ${name === 'a' ? 'missing' : 'v2'}`);
    await after(30);
    await service('update web --image missing');
    expect(await after(60)).toContainEqual(expect.stringMatching(/stack large cannot roll back: .*too large/));
    expect(imageOfWeb(cluster)).toBe('v1');
  });
});
