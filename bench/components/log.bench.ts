import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create, toBinary } from '@bufbuild/protobuf';

import { ConfigSchema, InternalRaftRequestSchema, StoreActionKind } from '../../src/api/index.js';
import { SILENT_LOGGER } from '../../src/base/index.js';
import { AuthenticatedCipher, decodeEntry, encodeEntry } from '../../src/consensus/log/index.js';
import { RaftNode } from '../../src/consensus/member/index.js';
import { SingleMemberTransport } from '../../src/consensus/member/single-member-transport.test-helper.js';
import { AesGcm, CryptoRandom, NodeDisk, SystemClock } from '../../src/platform/index.js';
import { EntryType } from '../../src/raft/index.js';
import { MemoryStore, StoreDecoder, type ReplicatedStore } from '../../src/store/index.js';
import type { Row } from '../harness/row.js';

/** Numbers of clients. Each sends its next proposal when the last one is durable. */
const CLIENTS = [1, 16, 64];

/** Size of a transaction in bytes, about that of a task. */
const PROPOSAL_BYTES = 1_000;

const PROPOSALS = 6_000;

/** Number of entries that are decrypted and decoded: as many as the restart of `managers` finds in its log. */
const DECODED = 100_000;

/**
 * Measures durable proposals per second with one member, on the disk with the temporary directory, and the least that a
 * restart does with each entry of its log.
 */
export async function run(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const clients of CLIENTS) {
    const perSecond = await measure(clients);
    rows.push({ name: `log: durable proposals, ${clients} clients`, value: Math.round(perSecond), unit: '1/s' });
  }
  return [...rows, { name: `log: ${DECODED} entries decrypted and decoded`, value: decodeAll(), unit: 'ms' }];
}

/** Decrypts and decodes the entry of a new config many times. Returns the duration in milliseconds. */
function decodeAll(): number {
  const random = new CryptoRandom();
  const cipher = new AuthenticatedCipher({ dek: random.bytes(32) }, { aead: new AesGcm(), random });
  const value = create(ConfigSchema, { id: 'config', spec: { annotations: { name: 'config' } } });
  const action = { action: StoreActionKind.STORE_ACTION_CREATE, target: { case: 'config' as const, value } };
  const request = toBinary(InternalRaftRequestSchema, create(InternalRaftRequestSchema, { id: 1n, action: [action] }));
  const entry = encodeEntry({ Type: EntryType.EntryNormal, Term: 1n, Index: 1n }, cipher.seal(request));
  const decoder = new StoreDecoder();
  const startedMs = performance.now();
  for (let count = 0; count < DECODED; count++) decoder.request(cipher.open(decodeEntry(entry).Data));
  return performance.now() - startedMs;
}

async function measure(clients: number): Promise<number> {
  const root = await mkdtemp(join(tmpdir(), 'log-bench-'));
  const [clock, random] = [new SystemClock(), new CryptoRandom()];
  const cipher = new AuthenticatedCipher({ dek: random.bytes(32) }, { aead: new AesGcm(), random });
  const store: ReplicatedStore = new MemoryStore({}, { clock });
  const deps = {
    disk: new NodeDisk(),
    clock,
    random,
    log: SILENT_LOGGER,
    cipher,
    store,
    transport: new SingleMemberTransport(),
  };
  const node = new RaftNode(
    { stateDir: root, nodeId: 'bench', addr: '127.0.0.1:2377', snapshotIntervalEntries: 0 },
    deps,
  );
  const controller = new AbortController();
  try {
    await node.open(controller.signal);
    const running = node.run(controller.signal);
    await proposeFrom(node, clients, PROPOSALS / 10);
    const startedMs = clock.monotonicMs();
    await proposeFrom(node, clients, PROPOSALS);
    const elapsedMs = clock.monotonicMs() - startedMs;
    controller.abort(new Error('done'));
    await running;
    return (PROPOSALS * 1_000) / elapsedMs;
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}

async function proposeFrom(node: RaftNode, clients: number, proposals: number): Promise<void> {
  const actions = new Uint8Array(PROPOSAL_BYTES);
  let left = proposals;
  const client = async (): Promise<void> => {
    while (left-- > 0) {
      await new Promise<void>((resolve, reject) => {
        node.propose(actions, { committed: () => resolve(), lost: reject });
      });
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
}
