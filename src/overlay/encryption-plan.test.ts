import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { EncryptionKeySchema, type EncryptionKey } from '../api/index.js';
import { difference } from './difference.js';
import { BLOCK, encryptionItems, securityIndex } from './encryption-plan.js';
import { namesOf } from './items.js';

const key = (subsystem: string, lamportTime: number, hex: string): EncryptionKey =>
  create(EncryptionKeySchema, { subsystem, lamportTime: BigInt(lamportTime), key: Buffer.from(hex, 'hex') });

/** Keys of a Docker 20.10 cluster. The expected entries below are those that one of its engines created from them. */
const KEYS = [
  key('networking:gossip', 0x3970, '00'.repeat(16)),
  key('networking:ipsec', 0x3973, '9ecc14ba71a04e694a31b342077721ec'),
  key('networking:ipsec', 0x3971, '924f101044381b63dd9fa05a66386b0a'),
  key('networking:ipsec', 0x3972, '257ebfbe35762a504505858f9f8f6f28'),
];
const [OWN, OTHER] = ['10.213.179.2', '10.213.179.3'];
const REQUEST = { source: OWN, advertised: OWN, hosts: [OTHER], port: 4789, keys: KEYS };

const association = (from: string, to: string, index: string, secret: string) => ({
  kind: 'association',
  name: `src ${from} dst ${to} proto esp spi ${index}`,
  secret: `0x${secret}${index.slice(2)}`,
});
const policy = (from: string, to: string, index: string) => ({
  kind: 'policy',
  name: `src ${from} dst ${to} proto udp sport 4788 dport 4789`,
  index,
});

describe('encryption between nodes', () => {
  it.each([OWN, '192.168.0.2'])('from %s uses the keys and indexes of Docker Engine, and blocks the rest', (source) => {
    expect(encryptionItems({ ...REQUEST, source })).toEqual([
      policy('0.0.0.0/0', '0.0.0.0/0', BLOCK),
      association(OTHER, source, '0x5883ed3d', '257ebfbe35762a504505858f9f8f6f28'),
      association(OTHER, source, '0x2cb25828', '924f101044381b63dd9fa05a66386b0a'),
      association(OTHER, source, '0xfc8a80de', '9ecc14ba71a04e694a31b342077721ec'),
      association(source, OTHER, '0x87b87ded', '257ebfbe35762a504505858f9f8f6f28'),
      policy(`${source}/32`, `${OTHER}/32`, '0x87b87ded'),
    ]);
  });

  it('accepts the new key before it is used, and sends with the next one after a rotation', () => {
    const keys = [...KEYS.filter(({ lamportTime }) => lamportTime !== 0x3971n), key('networking:ipsec', 0x3974, 'ab')];
    const { put, remove } = difference(encryptionItems({ ...REQUEST, keys }), encryptionItems(REQUEST));
    const index = securityIndex(OWN, OTHER, 0x3973);
    expect(put).toEqual([
      association(OTHER, OWN, securityIndex(OTHER, OWN, 0x3974), 'ab'),
      association(OWN, OTHER, index, '9ecc14ba71a04e694a31b342077721ec'),
      policy(`${OWN}/32`, `${OTHER}/32`, index),
    ]);
    expect(remove.map(({ name }) => name.split(' ').at(-1))).toEqual(['0x2cb25828', '0x87b87ded']);
  });

  it('works between IPv6 addresses', () => {
    const items = encryptionItems({ ...REQUEST, source: 'fd00::1', advertised: 'fd00::1', hosts: ['fd00::2'] });
    const selectors = namesOf(items, 'policy').map((name) => name.replace(/ proto.*/, ''));
    expect(selectors).toEqual(['src ::/0 dst ::/0', 'src fd00::1/128 dst fd00::2/128']);
  });
});
