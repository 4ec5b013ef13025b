import { beforeEach, expect, it } from 'vitest';

import { create, Images, NodeSchema, NodeStatus_State, OfferedNode_Answer } from '../../../api/index.js';
import { bindService } from '../../../rpc/index.js';
import { TestWorld } from '../../../cli/swarmctl/world.test-helper.js';

const part = (architecture: string) => ({
  ID: architecture,
  Available: true,
  ImageData: { Platform: { architecture } },
});

let world: TestWorld;
let offers: object[];

beforeEach(async () => {
  [world, offers] = [new TestWorld(), []];
  for (const [id, architecture] of Object.entries({ pc: 'x86_64', pi: 'aarch64' })) {
    const engine = { labels: { 'com.swarmkit.can.containers': 'true' } };
    const description = { hostname: id, platform: { architecture }, engine };
    await world.put('node', create(NodeSchema, { id, description, status: { state: NodeStatus_State.READY } }));
  }
  world.extraServices = [
    bindService(Images, {
      offerImage: async ({ nodeIds, classicArchitecture }) => {
        offers.push({ nodeIds, classicArchitecture });
        const asked = nodeIds.length > 0 ? nodeIds : ['pc', 'pi'];
        return { nodes: asked.map((nodeId) => ({ nodeId, answer: OfferedNode_Answer.HAS_IMAGE })) };
      },
    }),
  ];
});

function push(image: object, flags = '') {
  world.openEngine = () => ({
    json: async <T>() => ({ Id: 'sha256:1', ...image }) as T,
    stream: () => ReadableStream.from([]),
    [Symbol.dispose]: () => undefined,
  });
  return world.run(`image push web:2 ${flags}`);
}

it.each(['amd64', '386'])('skips the nodes that cannot run an image for %s', async (Architecture) => {
  const out = expect.stringContaining(`pi: skipped: it is aarch64, and the image is for ${Architecture}`);
  expect(await push({ Architecture })).toMatchObject({ code: 0, out, err: '' });
  expect(offers).toEqual([{ nodeIds: ['pc'], classicArchitecture: '' }]);
});

it('fails if no node can run it', async () => {
  expect([(await push({ Architecture: 's390x' })).code, offers]).toEqual([1, []]);
});

it('only warns about a node that the user names', async () => {
  const err = expect.stringContaining('pi runs the image only with emulation');
  expect(await push({ Architecture: 'amd64' }, '--node pi')).toMatchObject({ code: 0, err });
  expect(offers).toMatchObject([{ nodeIds: ['pi'] }]);
});

it('lets the nodes decide about an image with all their architectures', async () => {
  await push({ Architecture: 'amd64', Manifests: [part('arm64'), part('amd64')] });
  expect(offers).toEqual([{ nodeIds: [], classicArchitecture: 'amd64' }]);
});
