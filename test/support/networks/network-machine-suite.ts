import { decode } from 'dns-packet';
import { afterEach, beforeEach, expect, it } from 'vitest';

import { create, EncryptionKeySchema } from '../../../src/api/index.js';
import { difference, withOthers } from '../../../src/overlay/difference.js';
import { encryptionItems } from '../../../src/overlay/encryption-plan.js';
import { ENCRYPTION, FENCE, HOST, itemKey, networkPlace, RELAYS } from '../../../src/overlay/index.js';
import type {
  Container,
  FoundItem,
  Item,
  ItemOf,
  MachineListener,
  NetworkMachine,
  Place,
} from '../../../src/overlay/index.js';
import { encodeAnswer } from '../../../src/overlay/name-answers.js';

/** The machine has this bridge of an engine, with the gateway's address in a subnet of 24 bits. */
export const GATEWAY_BRIDGE = { bridge: 'way-out', gateway: '192.0.2.1' };

type Process = NetworkMachine & { close(): void };

/** An empty machine, and what other programs do to it. */
export interface MachineFixture {
  /** The machine as another process sees it. */
  open(): Process;
  addContainer(): Container;
  removeContainer(container: Container): void;
  /** Moves a veth pair into a container, and gives it an address in a subnet of 24 bits. */
  plug(container: Container, network: Place, cable: string, address: string): void;
  /** Changes the device with the machine's address. */
  setLinkMtu(mtu: number): void;
  flushRules(place: Place): void;
  /** Resolves a name from inside a container. */
  lookUp(container: Container, name: string): Promise<readonly string[]>;
  discard?(): Promise<void>;
}

const [BLUE, GREEN] = [networkPlace({ key: 'blue' }), networkPlace({ key: 'green' })];
const [GATEWAY, OWN, REMOTE, MAC] = ['10.0.1.1', '10.0.1.5', '10.0.1.6', '02:42:0a:00:01:06'];
const PORT = { protocol: 'tcp', port: 8080 } as const;

const BRIDGE: Item = { kind: 'bridge', name: '', mac: '02:42:0a:00:01:02' };
const VETH: ItemOf<'veth'> = { kind: 'veth', name: 'veth-one', mtu: 1_450 };
const TUNNEL: ItemOf<'tunnel'> = {
  kind: 'tunnel',
  name: 'vx-blue',
  vni: 4_097,
  port: 4_789,
  source: GATEWAY_BRIDGE.gateway,
  mtu: 1_450,
  isEncrypted: false,
};
const NEIGHBOUR: ItemOf<'neighbour'> = {
  kind: 'neighbour',
  name: `${REMOTE} dev vx-blue`,
  tunnel: 'vx-blue',
  mac: MAC,
};
const FORWARD: ItemOf<'forward'> = {
  kind: 'forward',
  name: `${MAC} dev vx-blue`,
  tunnel: 'vx-blue',
  host: '192.0.2.2',
};
const UPLINK: ItemOf<'uplink'> = { kind: 'uplink', name: '', ...GATEWAY_BRIDGE, address: '192.0.2.254/24' };
const BALANCER: ItemOf<'balancer'> = {
  kind: 'balancer',
  name: '',
  balancer: '10.0.1.2',
  isInternal: false,
  services: [{ virtualAddress: '10.0.1.3', backends: [OWN, REMOTE] }],
  ports: [PORT, { ...PORT, protocol: 'udp' } as const].map((port) => ({
    ...port,
    targets: [{ address: REMOTE, port: 80 }],
  })),
  endpoints: [OWN, REMOTE],
};

const RELAY: ItemOf<'relay'> = {
  kind: 'relay',
  name: `${PORT.port}/tcp`,
  ...PORT,
  address: '192.0.2.254',
  way: 'plain',
};

/** The items of each kind of place, in no useful order, and other values for them. */
export const SAMPLES: Readonly<
  Record<Place['kind'], { readonly items: readonly Item[]; readonly changed: readonly Item[] }>
> = {
  network: {
    items: [
      { kind: 'name-server', name: GATEWAY },
      { kind: 'address', name: `${GATEWAY}/24` },
      { kind: 'address', name: '10.0.1.2/32' },
      { kind: 'tuning', name: '' },
      { kind: 'clamp', name: '', mtu: 1_370 },
      BALANCER,
      { kind: 'local-mac', name: OWN, mac: '02:42:0a:00:01:05' },
      NEIGHBOUR,
      FORWARD,
      TUNNEL,
      VETH,
      UPLINK,
      BRIDGE,
    ],
    changed: [
      { ...BRIDGE, mac: '02:42:0a:00:01:09' },
      { ...VETH, mtu: 1_400 },
      { kind: 'clamp', name: '', mtu: 1_230 },
      { ...NEIGHBOUR, mac: '02:42:0a:00:01:07' },
      { ...FORWARD, host: '192.0.2.3' },
      { ...UPLINK, address: '192.0.2.253/24' },
      { ...BALANCER, isInternal: true, services: [], ports: [], endpoints: [] },
    ],
  },
  host: { items: hostItems([PORT, { protocol: 'udp', port: 5353 }]), changed: hostItems([]) },
  relays: { items: [RELAY], changed: [{ ...RELAY, way: 'proxy-protocol' }] },
  fence: {
    items: [
      {
        kind: 'fence',
        name: '',
        bridge: 'way-out',
        containers: [{ addresses: [OWN, 'fd00::5'], ports: [PORT, PORT] }],
      },
    ],
    changed: [{ kind: 'fence', name: '', bridge: '', containers: [{ addresses: [], ports: [PORT] }] }],
  },
  container: {
    items: [
      { kind: 'shield', name: '', address: '10.0.0.5', ports: [{ ...PORT, targetPort: 80 }] },
      { kind: 'names', name: '', address: OWN, gateway: GATEWAY },
    ],
    changed: [{ kind: 'shield', name: '', address: '10.0.0.5', ports: [] }],
  },
  encryption: { items: encryptedItems(1), changed: encryptedItems(2) },
};

const RULES = new Set(['balancer', 'clamp', 'entrance', 'fence', 'guard', 'shield', 'names']);
const SOCKETS = new Set(['name-server', 'local-mac', 'reservation', 'relay']);

/** The tests that every {@link NetworkMachine} must pass. Call it in a `describe`. */
export function testNetworkMachine(make: () => MachineFixture, hasEsp = true): void {
  const inEachPlace = (name: string, test: (kind: Place['kind']) => Promise<void>): void => {
    it.for(['network', 'host', 'relays', 'fence', 'container'] as const)(`${name}: %s`, (kind) => test(kind));
    it.runIf(hasEsp)(`${name}: encryption on a kernel with ESP`, () => test('encryption'));
  };
  let fixture: MachineFixture;
  let machine: Process;
  const opened: Process[] = [];
  const open = (listener: Partial<MachineListener> = {}): Process => {
    const process = fixture.open();
    process.listen({ onQuestion: () => undefined, onFirewallChanged: () => undefined, ...listener });
    opened.push(process);
    return process;
  };
  const put = (place: Place, ...items: readonly Item[]) => machine.apply(place, { put: items, remove: [] });
  const expectItems = async (place: Place, items: readonly FoundItem[]): Promise<void> =>
    expect(comparable(await machine.read(place))).toStrictEqual(comparable(items));
  const filled = async (kind: Place['kind']): Promise<Place> => {
    const place =
      kind === 'container'
        ? { kind, container: fixture.addContainer() }
        : { network: BLUE, host: HOST, relays: RELAYS, fence: FENCE, encryption: ENCRYPTION }[kind];
    await expectItems(place, []);
    await put(place, ...SAMPLES[kind].items);
    return place;
  };

  beforeEach(() => {
    fixture = make();
    machine = open();
  });
  afterEach(async () => {
    for (const process of opened.splice(0)) process.close();
    await fixture.discard?.();
  });

  it(`${hasEsp ? 'takes' : 'refuses'} encryption on a kernel ${hasEsp ? 'with' : 'without'} ESP`, async () => {
    const outcome = await filled('encryption').then(() => 'taken', String);
    expect(outcome).toContain(hasEsp ? 'taken' : 'the kernel of this node has no ESP');
    await expectItems(ENCRYPTION, hasEsp ? SAMPLES.encryption.items : []);
  });

  inEachPlace('reads what was put, replaced and removed, also twice', async (kind) => {
    const [place, { items, changed }] = [await filled(kind), SAMPLES[kind]];
    await expectItems(place, items);
    await put(place, ...items);
    await expectItems(place, items);
    await put(place, ...changed);
    await expectItems(place, withOthers(changed, items));
    const remove = withOthers(changed, items).filter((item) => item.kind !== 'bridge');
    for (let i = 0; i < 2; i++) await machine.apply(place, { put: [], remove });
    expect((await machine.read(place)).filter((item) => !['bridge', 'tuning'].includes(item.kind))).toEqual([]);
  });

  inEachPlace('leaves devices and unknown rules to the next process, but no sockets', async (kind) => {
    const [place, { items }] = [await filled(kind), SAMPLES[kind]];
    machine.close();
    machine = open();
    const left = items
      .filter((item) => !SOCKETS.has(item.kind))
      .map((item): FoundItem => (RULES.has(item.kind) ? { kind: item.kind, name: '', isUnknown: true } : item));
    await expectItems(place, left);
    await machine.apply(place, difference(items, left));
    await expectItems(place, items);
  });

  inEachPlace('misses rules that were flushed, and puts them again', async (kind) => {
    const [place, { items }] = [await filled(kind), SAMPLES[kind]];
    fixture.flushRules(place);
    const changes = difference(items, await machine.read(place));
    expect(changes.put).toEqual(items.filter((item) => RULES.has(item.kind) || item.kind === 'pass'));
    await machine.apply(place, changes);
    await expectItems(place, items);
  });

  it('tells when the firewall of the machine was flushed', async () => {
    let calls = 0;
    machine = open({ onFirewallChanged: () => calls++ });
    await machine.read(await filled('host'));
    calls = 0;
    fixture.flushRules(HOST);
    await expect.poll(() => calls, { timeout: 60_000 }).toBeGreaterThan(0);
  });

  it('removes a network with its bridge, and can create it again at once', async () => {
    await filled('network');
    await put(GREEN, BRIDGE);
    expect(machine.networks().toSorted()).toEqual(['blue', 'green']);
    for (let i = 0; i < 2; i++) await machine.apply(BLUE, { put: [], remove: [BRIDGE] });
    expect(machine.networks()).toEqual(['green']);
    await expectItems(await filled('network'), SAMPLES.network.items);
  });

  it('empties a tunnel that is put again, and takes its number from another network', async () => {
    const keysIn = async (place: Place) =>
      (await machine.read(place)).map(itemKey).filter((key) => key.includes('vx-'));
    await filled('network');
    const changed = { ...TUNNEL, source: '', isEncrypted: true };
    await put(BLUE, changed);
    expect(await machine.read(BLUE)).toContainEqual(changed);
    expect(await keysIn(BLUE)).toEqual(['tunnel vx-blue']);
    await put(GREEN, BRIDGE, { ...TUNNEL, name: 'vx-green' });
    expect([await keysIn(BLUE), await keysIn(GREEN)]).toEqual([[], ['tunnel vx-green']]);
  });

  it('applies the other items when one fails', async () => {
    await expect(put(BLUE, NEIGHBOUR, FORWARD, BRIDGE, VETH, BALANCER)).rejects.toThrow('vx-blue');
    expect(await machine.read(BLUE)).toEqual(expect.arrayContaining([BRIDGE, VETH, BALANCER]));
  });

  it('loses the veth pair and the rules with their container, and ignores changes to it then', async () => {
    const container = fixture.addContainer();
    const place = { kind: 'container', container } as const;
    fixture.plug(container, await filled('network'), VETH.name, OWN);
    await put(BLUE, VETH);
    await put(place, ...SAMPLES.container.items);
    expect(machine.hasContainer(container)).toBe(true);
    fixture.removeContainer(container);
    expect(machine.hasContainer(container)).toBe(false);
    await put(place, ...SAMPLES.container.items);
    await expectItems(place, []);
    await expect.poll(() => machine.read(BLUE), { timeout: 60_000 }).not.toContainEqual(VETH);
  });

  it("leads a container's look-ups to the listener, and then to its successor", async () => {
    const answering = (data: string): Process =>
      open({
        onQuestion: ({ message, ...question }) => {
          expect(question).toEqual({ network: 'blue', server: GATEWAY, asker: OWN, way: 'udp' });
          return encodeAnswer(decode(message), [{ type: 'A', name: 'web', data }], 0, 'udp');
        },
      });
    machine = answering('10.0.1.3');
    const container = fixture.addContainer();
    fixture.plug(container, await filled('network'), VETH.name, OWN);
    await put({ kind: 'container', container }, ...SAMPLES.container.items);
    expect(await fixture.lookUp(container, 'web')).toEqual(['10.0.1.3']);
    await answering('10.0.1.4').apply(BLUE, { put: [{ kind: 'name-server', name: GATEWAY }], remove: [] });
    machine.close();
    expect(await fixture.lookUp(container, 'web')).toEqual(['10.0.1.4']);
  });

  it('tells the present MTU of the device with an address', async () => {
    for (const mtu of [1_280, 9_000]) {
      fixture.setLinkMtu(mtu);
      expect(await machine.linkMtu(GATEWAY_BRIDGE.gateway)).toBe(mtu);
    }
    expect(await machine.linkMtu('203.0.113.1')).toBeUndefined();
  });

  it.each([GATEWAY_BRIDGE.gateway, '203.0.113.1'])(
    'sends from its own address if it advertises %s',
    async (advertised) => {
      expect(await machine.sourceAddress(advertised, ['192.0.2.2'])).toBe(GATEWAY_BRIDGE.gateway);
    },
  );
}

function hostItems(ports: ItemOf<'entrance'>['ports']): readonly Item[] {
  return [
    { kind: 'pass', name: '' },
    { kind: 'entrance', name: '', bridge: GATEWAY_BRIDGE.bridge, address: '192.0.2.254', ports },
    { kind: 'reservation', name: '', ports },
  ];
}

function encryptedItems(time: number): readonly Item[] {
  const key = create(EncryptionKeySchema, {
    subsystem: 'networking:ipsec',
    lamportTime: BigInt(time),
    key: new Uint8Array(16).fill(time),
  });
  const [source, { port, vni }] = [GATEWAY_BRIDGE.gateway, TUNNEL];
  return [
    { kind: 'guard', name: '', version: 4, port, vnis: [vni + time] },
    ...encryptionItems({ source, advertised: source, hosts: ['192.0.2.2'], port, keys: [key] }),
  ];
}

/** Without their order, and without secrets, which cannot be read back. */
function comparable(items: readonly FoundItem[]): Record<string, unknown> {
  return Object.fromEntries(items.map((item) => [itemKey(item), item.kind === 'association' || item]));
}
