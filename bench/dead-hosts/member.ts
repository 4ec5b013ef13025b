/** One member of the real gossip, without an engine. Its arguments are its address and that of the first member. */
import { once } from 'node:events';

import { create, EncryptionKeySchema } from '../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { Gossip, GOSSIP_PORT } from '../../src/gossip/index.js';
import { AesGcm } from '../../src/platform/crypto/cipher.js';
import { SystemClock } from '../../src/platform/clock.js';
import { GossipNetwork } from '../../src/platform/network/gossip-network.js';
import { CryptoRandom } from '../../src/platform/random.js';

const NETWORK = 'net';
const ENTRIES = 10;
const ENTRY_BYTES = 150;

/** Sent after each change. */
export interface MemberReport {
  /** The hosts that this member would send requests to, itself included. */
  readonly answering: readonly string[];
  /** `process.hrtime.bigint()`, which all processes of a machine share. */
  readonly atNs: bigint;
}

const [address = '', seed = ''] = process.argv.slice(2);
const gossip = new Gossip(
  { address },
  {
    transport: new GossipNetwork(GOSSIP_PORT, 4, SILENT_LOGGER),
    cipher: new AesGcm(),
    clock: new SystemClock(),
    random: new CryptoRandom(),
    log: SILENT_LOGGER,
    onChanged: () => queueMicrotask(report),
    applied: async () => undefined,
  },
);

function report(): void {
  const answering = gossip.participants(NETWORK).flatMap(({ name, host }) => (gossip.isSilent(name) ? [] : host));
  process.send?.({ answering, atNs: process.hrtime.bigint() } satisfies MemberReport);
}

process.on('disconnect', () => process.exit());
// The first report says that the namespace exists, and the reply that it has its device.
report();
await once(process, 'message');
const key = { subsystem: 'networking:gossip', key: new Uint8Array(16) };
gossip.setKeys([1n, 2n, 3n].map((lamportTime) => create(EncryptionKeySchema, { ...key, lamportTime })));
gossip.setSeeds([seed]);
gossip.join(NETWORK);
for (let at = 0; at < ENTRIES; at++) gossip.put(NETWORK, 'endpoints', `${address} ${at}`, new Uint8Array(ENTRY_BYTES));
await gossip.run(NEVER);
