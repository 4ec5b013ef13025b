import { expect, it } from 'vitest';

import { difference } from './difference.js';
import type { FoundItem } from './items.js';

const VETH = { kind: 'veth', name: 'c', mtu: 1_450 } as const;
const UNKNOWN = { kind: 'veth', name: 'c', isUnknown: true } as const;
const TUNNEL = { kind: 'tunnel', name: 't', vni: 1, port: 1, source: '', mtu: 1, isEncrypted: false } as const;
const ENTRY = { kind: 'neighbour', name: 'a dev t', tunnel: 't', mac: 'm' } as const;
const SECRET = { kind: 'association', name: 'a', secret: 's' } as const;
const LONE = {
  kind: 'balancer',
  name: '',
  balancer: 'b',
  isInternal: false,
  services: [],
  ports: [],
  endpoints: [],
} as const;
const JOINED = { ...LONE, endpoints: ['a'] };
const SERVING = { ...JOINED, services: [{ virtualAddress: 'v', backends: ['a'] }] };

type Items = readonly FoundItem[];

it.each<[string, wanted: Items, found: Items, put: Items, remove: Items]>([
  ['ignores the order', [VETH, TUNNEL], [TUNNEL, { ...VETH }], [], []],
  ['adds and removes', [VETH], [SECRET], [VETH], [SECRET]],
  ['replaces what differs', [VETH], [{ ...VETH, mtu: 1 }], [VETH], []],
  ['replaces what is unknown', [VETH], [UNKNOWN], [VETH], []],
  ['leaves what is wanted as unknown', [UNKNOWN], [VETH], [], []],
  ['does not compare secrets', [SECRET], [{ ...SECRET, secret: '' }], [], []],
  ['fills a replaced tunnel again', [TUNNEL, ENTRY], [{ ...TUNNEL, vni: 2 }, ENTRY], [TUNNEL, ENTRY], []],
  ['lets entries go with their tunnel', [], [TUNNEL, ENTRY], [], [TUNNEL]],
  ['leaves the rules when an endpoint appears', [JOINED], [LONE], [], []],
  ['writes them when it takes connections', [SERVING], [JOINED], [SERVING], []],
  ['writes them when it is gone', [LONE], [JOINED], [LONE], []],
])('the difference %s', (_, wanted, found, put, remove) => {
  expect(difference(wanted, found)).toEqual({ put, remove });
});
