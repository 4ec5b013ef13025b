import {
  BLOCK,
  ENCRYPTED_SOURCE_PORT,
  itemsOf,
  namesOf,
  type Changes,
  type FoundItem,
  type ItemOf,
} from '../../overlay/index.js';

/** Marks the kernel's states and policies for overlay networks. Source: Docker Engine. */
const REQUEST_ID = 0xd0c4e3;

const ALGORITHM = 'rfc4106(gcm(aes))';
/** Length of the integrity check value. Source: Docker Engine. */
const CHECK_BITS = 64;

/**
 * A state sends nothing more after 2^32 packets, so it is replaced at half of that. Receivers need not know: like Docker
 * Engine, they do not check the numbers. The counter must not just wrap around, because AES-GCM would repeat its
 * nonces; for a new state, the kernel mixes another random salt into them.
 */
const SENT_PACKETS_MAX = 2 ** 31;

/**
 * The `ip` commands for these changes. A policy names a state that does not exist only for the moment in which that is
 * replaced, and then the kernel drops its packets.
 */
export function xfrmSteps({ put, remove }: Changes): readonly string[] {
  const added = new Set(namesOf(put, 'association'));
  const removed = new Set(namesOf(remove, 'association'));
  return [
    ...itemsOf(put, 'association').flatMap((state) => [
      ...(removed.has(state.name) ? [stateDeletion(state.name)] : []),
      stateAddition(state),
    ]),
    ...itemsOf(put, 'policy').map((policy) => `xfrm policy update dir out ${policy.name} ${treatment(policy)}`),
    ...namesOf(remove, 'policy').map((name) => `xfrm policy delete dir out ${name}`),
    ...[...removed].filter((name) => !added.has(name)).map(stateDeletion),
  ];
}

/** A command that succeeds only if the kernel can encrypt packets between nodes with addresses of this version. */
export function trialStep(version: 4 | 6): string {
  const ends = version === 4 ? 'src 192.0.2.1 dst 192.0.2.2' : 'src 2001:db8::1 dst 2001:db8::2';
  return stateAddition({ kind: 'association', name: `${ends} proto esp spi 0x1000`, secret: `0x${'0'.repeat(40)}` });
}

/** Our entries in the output of `ip xfrm state` and `ip xfrm policy`. Only the first line of each is not indented. */
export function xfrmItems(listed: string): readonly FoundItem[] {
  return listed.split(/\n(?=\S)/).flatMap((text): FoundItem[] => {
    const state = /^(src \S+ dst \S+)\s+(proto esp spi 0x[0-9a-f]{8}) reqid (\d+)/.exec(text);
    if (Number(state?.[3]) === REQUEST_ID) {
      const id = { kind: 'association', name: `${state?.[1]} ${state?.[2]}` } as const;
      const isWorn = Number(/ oseq (0x[0-9a-f]+)/.exec(text)?.[1]) >= SENT_PACKETS_MAX;
      return [isWorn ? { ...id, isUnknown: true } : { ...id, secret: '' }];
    }
    const [name = '', port] = /^src \S+ dst \S+ proto udp sport (\d+) dport \d+/.exec(text) ?? [];
    if (Number(port) !== ENCRYPTED_SOURCE_PORT) return [];
    return [{ kind: 'policy', name, index: / spi (0x[0-9a-f]{8})/.exec(text)?.[1] ?? BLOCK }];
  });
}

function stateAddition({ name, secret }: ItemOf<'association'>): string {
  return `xfrm state add ${name} reqid ${REQUEST_ID} mode transport aead ${ALGORITHM} ${secret} ${CHECK_BITS}`;
}

function stateDeletion(name: string): string {
  return `xfrm state delete ${name}`;
}

/** If several policies match a packet, the kernel uses the one with the lowest priority number. */
function treatment({ name, index }: ItemOf<'policy'>): string {
  if (index === BLOCK) return 'priority 2 action block';
  const [, source, destination] = /^src ([^/ ]+)\S* dst ([^/ ]+)/.exec(name) ?? [];
  return `priority 1 tmpl src ${source} dst ${destination} proto esp spi ${index} reqid ${REQUEST_ID} mode transport`;
}
