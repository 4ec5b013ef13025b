import { describe, expect, it } from 'vitest';

import { nodeKeyOf, sealKeys, toBase64 } from '../gossip/index.js';
import { testSpec } from './facts.test-helper.js';
import { removedMembers, withSealedKeys } from './leader-news.js';

it('knows a removed node by its id, and by its address only if it tells no id', () => {
  const removed = [
    { id: 'a', name: 'ours', host: '192.0.2.1' },
    { id: 'b', name: 'stock', host: '192.0.2.2' },
  ];
  const members = [
    { name: 'moved', host: '192.0.2.9', nodeId: 'a' },
    { name: 'rejoined', host: '192.0.2.1', nodeId: 'c' },
    { name: 'without id', host: '192.0.2.2', nodeId: '' },
    { name: 'innocent', host: '192.0.2.3', nodeId: '' },
  ];
  expect([...removedMembers(removed, members).keys()]).toEqual(['moved', 'without id']);
});

describe('keys that another node passes on', () => {
  const nodeKey = nodeKeyOf('secret', 'n');
  const spec = {
    ...testSpec([]),
    news: { endedTasks: {}, removedNodes: [], nodeKey: toBase64(nodeKey), sealedKeys: {} },
  };
  const keysAt = (lamportTime: bigint) => [{ subsystem: 'networking:ipsec', key: new Uint8Array(3), lamportTime }];

  it('are taken if the leader has sealed them for this node', () => {
    expect(withSealedKeys(spec, sealKeys(nodeKey, keysAt(2n)))?.keys).toMatchObject([{ time: '2' }]);
  });

  it.each([
    ['repeated', spec, sealKeys(nodeKey, keysAt(1n))],
    ['sealed for another node', spec, sealKeys(nodeKeyOf('secret', 'other'), keysAt(2n))],
    ['cut short', spec, sealKeys(nodeKey, keysAt(2n)).subarray(0, 8)],
    ['sealed without a key, for a node that has none', testSpec([]), sealKeys(new Uint8Array(), keysAt(2n))],
  ])('are ignored if they are %s', (_, own, sealed) => {
    expect(withSealedKeys(own, sealed)).toBeUndefined();
  });
});
