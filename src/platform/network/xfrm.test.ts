import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { EncryptionKeySchema, type EncryptionKey } from '../../api/index.js';
import { difference } from '../../overlay/difference.js';
import { encryptionItems, securityIndex } from '../../overlay/encryption-plan.js';
import { xfrmItems, xfrmSteps } from './xfrm.js';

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
const DESIRED = { source: OWN, advertised: OWN, hosts: [OTHER], port: 4789, keys: KEYS };

const state = (source: string, destination: string, index: string, secret: string): string =>
  `xfrm state add src ${source} dst ${destination} proto esp spi 0x${index} reqid 13681891 mode transport ` +
  `aead rfc4106(gcm(aes)) 0x${secret}${index} 64`;
const TO_ANY = 'src 0.0.0.0/0 dst 0.0.0.0/0 proto udp sport 4788 dport 4789';
const TO_OTHER = `src ${OWN}/32 dst ${OTHER}/32 proto udp sport 4788 dport 4789`;

/** Output of `ip xfrm state` and `ip xfrm policy` after the steps, with one unrelated entry. */
const PRINTED_STATES = `src ${OTHER} dst ${OWN}
	proto esp spi 0x5883ed3d reqid 13681891 mode transport
	replay-window 0
src ${OTHER} dst ${OWN}
	proto esp spi 0x00000007 reqid 5 mode tunnel
src ${OTHER} dst ${OWN}
	proto esp spi 0x2cb25828 reqid 13681891 mode transport
src ${OTHER} dst ${OWN}
	proto esp spi 0xfc8a80de reqid 13681891 mode transport
src ${OWN} dst ${OTHER}
	proto esp spi 0x87b87ded reqid 13681891 mode transport
	replay-window 0
`;
const PRINTED_POLICIES = `${TO_ANY} 
	dir out action block priority 2 ptype main 
${TO_OTHER} 
	dir out priority 1 ptype main 
	tmpl src ${OWN} dst ${OTHER}
		proto esp spi 0x87b87ded reqid 13681891 mode transport
src 10.1.0.0/16 dst 10.2.0.0/16 
	dir out priority 0 ptype main 
`;

const PRESENT = xfrmItems(PRINTED_STATES + PRINTED_POLICIES);

describe('encryption between nodes', () => {
  it('uses the keys and indexes that Docker Engine uses, and drops packets to other hosts', () => {
    expect(xfrmSteps(difference(encryptionItems(DESIRED), []))).toEqual([
      state(OTHER, OWN, '5883ed3d', '257ebfbe35762a504505858f9f8f6f28'),
      state(OTHER, OWN, '2cb25828', '924f101044381b63dd9fa05a66386b0a'),
      state(OTHER, OWN, 'fc8a80de', '9ecc14ba71a04e694a31b342077721ec'),
      state(OWN, OTHER, '87b87ded', '257ebfbe35762a504505858f9f8f6f28'),
      `xfrm policy update dir out ${TO_ANY} priority 2 action block`,
      `xfrm policy update dir out ${TO_OTHER} priority 1 ` +
        `tmpl src ${OWN} dst ${OTHER} proto esp spi 0x87b87ded reqid 13681891 mode transport`,
    ]);
  });

  it('changes neither entries that the kernel already has nor entries of other programs', () => {
    expect(xfrmSteps(difference(encryptionItems(DESIRED), PRESENT))).toEqual([]);
    const without = xfrmSteps(difference([], PRESENT));
    expect(without).toHaveLength(6);
    expect(without.join('\n')).not.toMatch(/0x00000007|10\.1\.0\.0/);
  });

  it('replaces a state that has used half of its packet numbers, and no other', () => {
    const stepsAfter = (sent: string): readonly string[] => {
      const counter = `\tanti-replay context: seq 0x0, oseq ${sent}, bitmap 0x00000000\n`;
      return xfrmSteps(difference(encryptionItems(DESIRED), xfrmItems(PRINTED_STATES + counter + PRINTED_POLICIES)));
    };
    expect(stepsAfter('0x7fffffff')).toEqual([]);
    expect(stepsAfter('0x80000000')).toEqual([
      `xfrm state delete src ${OWN} dst ${OTHER} proto esp spi 0x87b87ded`,
      state(OWN, OTHER, '87b87ded', '257ebfbe35762a504505858f9f8f6f28'),
    ]);
  });

  it('accepts the new key before it is used, and sends with the next one after a rotation', () => {
    const rotated = [
      ...KEYS.filter(({ lamportTime }) => lamportTime !== 0x3971n),
      key('networking:ipsec', 0x3974, 'ab'),
    ];
    const steps = xfrmSteps(difference(encryptionItems({ ...DESIRED, keys: rotated }), PRESENT));
    const index = (time: number): string => securityIndex(OWN, OTHER, time);
    expect(steps.map((step) => step.replace(/ (reqid|priority).*/, ''))).toEqual([
      `xfrm state add src ${OTHER} dst ${OWN} proto esp spi ${securityIndex(OTHER, OWN, 0x3974)}`,
      `xfrm state add src ${OWN} dst ${OTHER} proto esp spi ${index(0x3973)}`,
      `xfrm policy update dir out ${TO_OTHER}`,
      `xfrm state delete src ${OTHER} dst ${OWN} proto esp spi 0x2cb25828`,
      `xfrm state delete src ${OWN} dst ${OTHER} proto esp spi 0x87b87ded`,
    ]);
    expect(steps[2]).toContain(`spi ${index(0x3973)}`);
  });
});
