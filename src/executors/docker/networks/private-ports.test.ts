import { describe, expect, it } from 'vitest';

import { create, TaskSchema } from '../../../api/index.js';
import { PUBLISH_LABEL } from '../../../features/ports/model/index.js';
import { boundPrivatePorts } from './private-ports.js';

const OWN = () => ['127.0.0.1', '10.8.0.7', '10.8.0.8', '192.0.2.1', 'fd00::7'];

function addressesFor(value: string, own: typeof OWN | undefined): readonly string[] {
  const task = create(TaskSchema, {
    spec: { runtime: { case: 'container', value: { labels: { [PUBLISH_LABEL]: value } } } },
  });
  return boundPrivatePorts(task, own).map(({ address }) => address);
}

describe('the addresses of private ports', () => {
  it('are all that the machine has in a subnet, each once', () => {
    const value = '10.8.0.0/24:1:1 10.8.0.7:1:1 [fd00::/64]:1:1 127.0.0.9:1:1';
    expect(addressesFor(value, OWN)).toEqual(['10.8.0.7', '10.8.0.8', 'fd00::7', '127.0.0.9']);
  });

  it('must exist', () => {
    expect(() => addressesFor('10.8.0.9:1:1', OWN)).toThrow('this node has no address 10.8.0.9');
  });

  it('cannot be subnets if the engine is on another machine', () => {
    expect(addressesFor('10.8.0.9:1:1', undefined)).toEqual(['10.8.0.9']);
    expect(() => addressesFor('10.8.0.0/24:1:1', undefined)).toThrow('name its address');
  });
});
