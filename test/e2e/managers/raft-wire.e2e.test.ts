import { toBinary } from '@bufbuild/protobuf';
import { afterAll, beforeAll, expect, it } from 'vitest';

import {
  NodeSpec_Availability,
  Raft,
  RaftMembership,
  raftpb,
  type StreamRaftMessageRequest,
} from '../../../src/api/index.js';
import { SILENT_LOGGER, isSwarmError, type Timer } from '../../../src/base/index.js';
import { CertificateClient, KeyFiles, networkConnector, type SecurityConfig } from '../../../src/ca/index.js';
import type { RaftReceiver, TransportListener } from '../../../src/consensus/group/index.js';
import {
  PeerTransport,
  fromWireMessage,
  joinGroup,
  messageTypeName,
  raftServices,
  toWireMessage,
  type JoinedGroup,
} from '../../../src/consensus/transport/index.js';
import { HealthServer } from '../../../src/manager/health/index.js';
import { CryptoRandom, NodeDisk, SystemClock, WEB_CRYPTO, createRpcNetwork } from '../../../src/platform/index.js';
import {
  MemoryStorage,
  MessageType,
  RawNode,
  SILENT_RAFT_LOGGER,
  confChangeOf,
  message,
  type Message,
  type RaftId,
} from '../../../src/raft/index.js';
import { createClient, type BoundService, type RpcServer } from '../../../src/rpc/index.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

const NEVER = new AbortController().signal;
const TICK_MS = 1_000;
/** With a dozen of these, the snapshot is large enough that Docker splits it. */
const CONFIG_BYTES = 480_000;
const CONFIGS = 12;

/** A follower without a disk: the Raft core with our transport and its services. */
class Follower implements RaftReceiver, TransportListener {
  readonly clock = new SystemClock();
  readonly network = createRpcNetwork({ clock: this.clock, log: SILENT_LOGGER });
  /** Received messages, as decoded. */
  readonly arrived: raftpb.Message[] = [];
  /** Number of messages with parts of a snapshot. */
  pieces = 0;
  readonly told: string[] = [];
  readonly #storage = new MemoryStorage();
  readonly transport: PeerTransport;
  #group: JoinedGroup | undefined;
  #raw: RawNode | undefined;
  #server: RpcServer | undefined;
  #timer: Timer | undefined;

  constructor(
    readonly security: SecurityConfig,
    readonly addr: string,
  ) {
    const deps = { network: this.network, identity: security, clock: this.clock, log: SILENT_LOGGER };
    this.transport = new PeerTransport({}, { ...deps, memberId: () => this.memberId });
    this.transport.start(this);
  }

  async listen(): Promise<void> {
    const health = new HealthServer();
    health.set('Raft', 'serving');
    const deps = { clock: this.clock, log: SILENT_LOGGER, transport: this.transport, nodeOf: () => undefined };
    const services = raftServices(() => (this.#raw === undefined ? undefined : this), deps);
    const authorization = { clusterId: this.security.peer.clusterId, isRevoked: () => false };
    // Without our own streaming service, which Docker's managers never use.
    this.#server = await this.network.listen(this.addr, {
      services: [health.service(), ...services.map((bound) => this.#recording(bound))],
      tls: { identity: this.security, authorization },
    });
  }

  async join(addr: string): Promise<void> {
    const deps = { network: this.network, identity: this.security, clock: this.clock, log: SILENT_LOGGER };
    const group = await joinGroup({ addrs: [addr], selfAddr: this.addr }, deps, NEVER);
    this.#group = group;
    this.transport.setPeers(group.members.filter(({ raftId }) => raftId !== group.raftId));
    const options = { id: group.raftId, electionTicks: 10, heartbeatTicks: 1, checkQuorum: true };
    this.#raw = new RawNode(options, {
      storage: this.#storage,
      logger: SILENT_RAFT_LOGGER,
      random: new CryptoRandom(),
    });
    this.#tick();
  }

  async end(): Promise<void> {
    this.#timer?.cancel();
    await this.transport.close(0);
    await this.#server?.close();
  }

  get memberId(): RaftId {
    return this.#group?.raftId ?? 0n;
  }
  get lastIndex(): bigint {
    return this.#storage.lastIndex();
  }
  get snapshotBytes(): number {
    return this.#storage.snapshot().data.length;
  }
  leader(): RaftId {
    return this.#group?.members.find(({ raftId }) => raftId !== this.memberId)?.raftId ?? 0n;
  }
  addressOf(id: RaftId): string | undefined {
    return this.#group?.members.find(({ raftId }) => raftId === id)?.addr;
  }
  isRemoved(): boolean {
    return false;
  }
  isMember(id: RaftId): boolean {
    return this.addressOf(id) !== undefined;
  }
  async receive(received: Message): Promise<void> {
    this.#raw?.step(received);
    this.#handleReady();
    return Promise.resolve();
  }
  unreachable(): void {
    this.told.push('unreachable');
  }
  snapshotSent(): void {
    this.told.push('snapshot');
  }
  removed(): void {
    this.told.push('removed');
  }
  peerChanged(): void {
    this.told.push('changed');
  }

  #tick(): void {
    this.#timer = this.clock.setTimer(TICK_MS, () => {
      this.#raw?.tick();
      this.#handleReady();
      this.#tick();
    });
  }

  #handleReady(): void {
    const raw = this.#raw;
    while (raw?.hasReady() === true) {
      const { hardState, snapshot, entries, messages, committedEntries } = raw.ready();
      if (hardState !== undefined) this.#storage.setHardState(hardState);
      if (snapshot !== undefined) this.#storage.applySnapshot(snapshot);
      this.#storage.append(entries);
      this.transport.send(messages);
      for (const entry of committedEntries) {
        const change = confChangeOf(entry);
        if (change !== undefined) raw.applyConfChange(change);
      }
      raw.advance();
    }
  }

  #recording(bound: BoundService): BoundService {
    if (bound.service !== Raft) return bound;
    const { streamRaftMessage, ...others } = bound.handlers as Record<
      string,
      (all: unknown, context: unknown) => unknown
    >;
    const record = async function* (this: Follower, requests: AsyncIterable<StreamRaftMessageRequest>) {
      for await (const request of requests) {
        if (request.message !== undefined) this.arrived.push(request.message);
        if (request.message?.type === raftpb.MessageType.MsgSnap) this.pieces++;
        yield request;
      }
    };
    const handler = (requests: AsyncIterable<StreamRaftMessageRequest>, context: unknown): unknown =>
      streamRaftMessage?.(record.call(this, requests), context);
    return { service: Raft, handlers: { ...others, streamRaftMessage: handler } };
  }
}

requires({ root: true, dockerd: true, netns: true })('a stock manager with a follower of ours', () => {
  const lab = useLab();
  let dockerd: Dockerd;
  let managerAddr: string;
  let follower: Follower;
  const ofType = (type: MessageType): readonly raftpb.Message[] =>
    follower.arrived.filter((one) => one.type === (type as unknown as raftpb.MessageType));
  const createConfig = (name: string, bytes: number): Promise<unknown> =>
    dockerd.engine.json('POST', '/configs/create', {
      body: { Name: name, Data: Buffer.alloc(bytes, name).toString('base64') },
    });

  beforeAll(async () => {
    const network = await lab.network();
    const namespace = await network.namespace();
    dockerd = await lab.dockerd('stock', { netns: namespace.name });
    managerAddr = `${namespace.address}:2377`;
    await dockerd.engine.json('POST', '/swarm/init', {
      body: { ListenAddr: managerAddr, AdvertiseAddr: managerAddr },
    });
    type Swarm = { Version: { Index: number }; Spec: { Raft: object }; JoinTokens: { Manager: string } };
    const { Version, Spec } = await dockerd.engine.json<Swarm>('GET', '/swarm');
    const raft = { ...Spec.Raft, SnapshotInterval: 5, LogEntriesForSlowFollowers: 1 };
    await dockerd.engine.json('POST', `/swarm/update?version=${Version.Index}`, { body: { ...Spec, Raft: raft } });
    for (let at = 0; at < CONFIGS; at++) await createConfig(`config-${at}`, CONFIG_BYTES);
    const { JoinTokens } = await dockerd.engine.json<Swarm>('GET', '/swarm');

    const clock = new SystemClock();
    const base = { crypto: WEB_CRYPTO, random: new CryptoRandom(), clock, log: SILENT_LOGGER };
    const keyFiles = new KeyFiles({ directory: lab.makeDirectory('keys') }, { ...base, disk: new NodeDisk() });
    const connector = networkConnector(createRpcNetwork({ clock, log: SILENT_LOGGER }), () => managerAddr);
    const client = new CertificateClient({ fips: false }, { ...base, keyFiles, connector });
    const request = { token: JoinTokens.Manager, availability: NodeSpec_Availability.DRAIN };
    const security = await client.join(request, undefined, NEVER);
    follower = new Follower(security, `${network.address}:${await freePort(network.address)}`);
  });
  afterAll(() => follower?.end());

  it('refuses a new manager that does not answer at its address', async () => {
    const failure = await follower.join(managerAddr).catch((error: unknown) => error);
    expect(isSwarmError(failure) ? failure.message : failure).toContain(
      'could not connect to prospective new cluster member using its advertised address',
    );
  });

  it('sends the follower a snapshot in chunks, log entries and heartbeats', async () => {
    await follower.listen();
    await follower.join(managerAddr);
    await waitFor('the snapshot', () => follower.snapshotBytes > CONFIGS * CONFIG_BYTES);
    await waitFor('heartbeats', () => ofType(MessageType.MsgHeartbeat).length > 2);
    expect(follower.pieces).toBeGreaterThan(1);
    expect(follower.transport.peer(follower.leader())).toEqual({ program: 'stock', reachable: true });
  });

  it('counts the follower for its quorum', async () => {
    const before = follower.lastIndex;
    await createConfig('written-by-two', 100);
    expect(follower.lastIndex).toBeGreaterThan(before);
    expect(ofType(MessageType.MsgApp).some(({ entries }) => entries.length > 0)).toBe(true);
    const { Reachability } = await waitFor('the engine to see the member', async () => {
      type Node = { ID: string; ManagerStatus?: { Reachability: string } };
      const nodes = await dockerd.engine.json<readonly Node[]>('GET', '/nodes');
      return nodes.find(({ ID }) => ID === follower.security.peer.nodeId)?.ManagerStatus;
    });
    expect(Reachability).toBe('reachable');
    expect(follower.told).not.toContain('unreachable');
  });

  it('sends messages that our codec reproduces byte by byte', () => {
    const names = new Set(follower.arrived.map(({ type }) => messageTypeName(type)));
    expect([...names]).toEqual(expect.arrayContaining(['MsgApp', 'MsgSnap', 'MsgHeartbeat']));
    for (const wire of follower.arrived) {
      const again = toWireMessage(fromWireMessage(wire));
      expect(hex(comparable(again))).toBe(hex(comparable(wire)));
    }
  });

  it('tells the follower that it was removed', async () => {
    const channel = follower.network.dial(managerAddr, { kind: 'mutual', identity: follower.security });
    const node = { raftId: follower.memberId };
    await createClient(RaftMembership, channel).leave({ node }, { signal: NEVER, timeoutMs: 20_000 });
    channel.close();
    const { memberId } = follower;
    follower.transport.send([message(MessageType.MsgHeartbeatResp, { from: memberId, to: follower.leader() })]);
    await waitFor('the refusal', () => follower.told.includes('removed'));
  });
});

/** Omits two fields that only one side sends when they are empty. */
function comparable(wire: raftpb.Message): raftpb.Message {
  const copy = Object.assign(Object.create(Object.getPrototypeOf(wire) as object) as raftpb.Message, wire);
  const { snapshot } = copy;
  if ((snapshot?.metadata?.index ?? 0n) === 0n) delete copy.snapshot;
  const confState = snapshot?.metadata?.confState;
  if (confState?.autoLeave === false) delete (confState as { autoLeave?: boolean }).autoLeave;
  return copy;
}

function hex(wire: raftpb.Message): string {
  const bytes = Buffer.from(toBinary(raftpb.MessageSchema, wire));
  return bytes.length < 4_096 ? bytes.toString('hex') : `${bytes.length} ${bytes.toString('base64')}`;
}
