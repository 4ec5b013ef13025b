import { expect, it } from 'vitest';
import { create, NodeSchema } from '../../../api/index.js';
import { NEVER, refusal } from '../../../base/index.js';
import { abilityLabels, CONTAINERS_ABILITY, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import type { Connection } from '../../connection.js';
import type { DeployTarget } from '../model/placement.js';
import { Remarks } from '../model/remarks.js';
import { checkInnerMounts } from './inner-mounts.js';

/** Checks a folder on a node with these engine labels, which does not answer. */
function check(labels: Record<string, string>): Promise<void> {
  const findInnerMounts = () => Promise.reject(refusal('node alpha has not answered'));
  const connection = { adoptions: { findInnerMounts }, signal: NEVER } as unknown as Connection;
  const deployTarget: DeployTarget = {
    directory: '/srv/shop',
    nodeId: 'alpha',
    architecture: 'x86_64',
    hostnames: new Map(),
    services: [],
    records: [],
    nodes: [create(NodeSchema, { id: 'alpha', description: { engine: { labels } } })],
  };
  return checkInnerMounts(
    { connection, isAdmin: true },
    [{ directory: '/srv/shop/data' }],
    deployTarget,
    new Remarks(),
  );
}

it('does not take the silence of a node for a folder without mounts, unless the node cannot look', async () => {
  await expect(check(abilityLabels([PROTOCOL_LEVEL, CONTAINERS_ABILITY]))).rejects.toThrow('has not answered');
  await expect(check({})).resolves.toBeUndefined();
});
