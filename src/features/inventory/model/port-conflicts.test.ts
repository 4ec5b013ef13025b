import { expect, it, vi } from 'vitest';

import {
  create,
  DataRecordSchema,
  NodeInventorySchema,
  NodeSchema,
  PortConfig_PublishMode,
  ServiceSchema,
  ServiceSpecSchema,
  type ServiceSpec,
} from '../../../api/index.js';
import { PUBLISH_LABEL } from '../../ports/model/index.js';
import { checkPorts, type AskNodes } from './port-conflicts.js';
import { newPortUses } from './port-uses.js';

const engine = { plugins: [{ type: 'Network', name: 'overlay' }] };
const SWARM = {
  nodes: ['a', 'b'].map((id) => create(NodeSchema, { id, spec: {}, description: { engine } })),
  services: [],
  records: [create(DataRecordSchema, { volume: 'on-a', nodeId: 'a' })],
};

const ask: AskNodes = async () => {
  const holders = [{ containerId: 'c1', port: { port: 80, protocol: 'tcp', address: '10.0.0.1' } }];
  return [create(NodeInventorySchema, { nodeId: 'a', holders }), create(NodeInventorySchema, { nodeId: 'b' })];
};

/** @param way `mesh`, `host`, or an address. */
function specOf(way: string, { node = '', source = '', replicas = 1n, isGlobal = false } = {}): ServiceSpec {
  const publishMode = { mesh: PortConfig_PublishMode.INGRESS, host: PortConfig_PublishMode.HOST }[way];
  const labels = publishMode === undefined ? { [PUBLISH_LABEL]: `${way}:79-81:79-81` } : {};
  return create(ServiceSpecSchema, {
    annotations: { name: 'web' },
    mode: isGlobal ? { case: 'global', value: {} } : { case: 'replicated', value: { replicas } },
    endpoint: { ports: publishMode === undefined ? [] : [{ publishedPort: 80, publishMode }] },
    task: {
      runtime: { case: 'container', value: { labels, mounts: [{ source }] } },
      placement: { constraints: node === '' ? [] : [`node.id==${node}`] },
    },
  });
}

it.each([
  ['mesh', { node: 'b' }, 1, 0],
  ['mesh', { replicas: 0n }, 0, 0],
  ['host', {}, 0, 1],
  ['host', { node: 'a' }, 1, 0],
  ['host', { node: 'b' }, 0, 0],
  ['host', { source: 'on-a' }, 1, 0],
  ['host', { isGlobal: true }, 1, 0],
  ['10.0.0.0/24', { node: 'a' }, 1, 0],
  ['127.0.0.1', { node: 'a' }, 0, 0],
])('gives a port on %s with %o %i conflicts and %i warnings', async (way, options, ...counts) => {
  const { conflicts, warnings } = await checkPorts(newPortUses([specOf(way, options)], SWARM), ask);
  expect([conflicts.length, warnings.length]).toEqual(counts);
});

it.each(['mesh', 'host', '10.0.0.1'])('asks nobody about a port on %s that is published already', async (way) => {
  const asked = vi.fn<AskNodes>(ask);
  const after = (spec: ServiceSpec) =>
    checkPorts(newPortUses([specOf(way)], { ...SWARM, services: [create(ServiceSchema, { spec })] }), asked);
  await after(specOf(way));
  expect(asked).not.toHaveBeenCalled();
  await after(specOf(way, { replicas: 0n }));
  await after(specOf('127.0.0.1'));
  expect(asked).toHaveBeenCalledTimes(2);
});

it('passes over containers that will be stopped, and only warns under an older leader', async () => {
  const uses = newPortUses([specOf('mesh')], SWARM);
  expect(await checkPorts(uses, ask, new Set(['c1']))).toEqual({ conflicts: [], warnings: [] });
  expect(await checkPorts(uses, async () => undefined)).toMatchObject({
    conflicts: [],
    warnings: [{ service: 'web' }],
  });
});
