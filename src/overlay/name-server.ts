import { AUTHORITATIVE_ANSWER, decode, RECURSION_AVAILABLE, RECURSION_DESIRED } from 'dns-packet';
import type { Answer, Packet } from 'dns-packet';

import { errorText, randomInt, type Logger, type Random } from '../base/index.js';
import type { NetworkMachine, Question } from './machine.js';
import { encodeAnswer } from './name-answers.js';
import type { NodeSpec, TaskAttachment } from './node-spec.js';
import { hasAddress, type OverlayPlan } from './plan.js';
import type { NetworkView } from './view.js';
import type { DnsClient, LocalNames } from './wanted-containers.js';

/** Lifetime of an answer, in seconds. Source: Docker Engine. */
const ANSWER_TTL_S = 600;
/** Maximum number of queries of one container that wait. Source: Docker Engine. */
const WAITING_MAX = 1_024;
/** How long a query waits for a process that has just started and knows too little. Resolvers give up after 5 s. */
const LEARNING_MAX_MS = 4_000;

/** Longer queries could take long to decode. Source: DNS flag day 2020. */
const QUERY_BYTES_MAX = 1_232;

const FLAGS = RECURSION_AVAILABLE | RECURSION_DESIRED;
/** Response codes. Source: RFC 1035. */
const SERVFAIL = 2;
const NXDOMAIN = 3;
const REFUSED = 5;

export interface NameServerDeps {
  readonly machine: Pick<NetworkMachine, 'askEngine' | 'askServer' | 'nameServers'>;
  readonly random: Random;
  readonly log: Logger;
  readonly spec: () => NodeSpec;
  readonly local: () => LocalNames | undefined;
  readonly view: (networkId: string) => Pick<NetworkView, 'names' | 'isSynced'> | undefined;
  /** Waits until the condition is met or the time is over. */
  readonly until: (isMet: () => boolean, timeoutMs: number) => Promise<unknown>;
}

/**
 * Resolves the names of the swarm for the containers here. It passes other names to the engine's resolver in the
 * container that asks, which knows the local networks and the right name servers.
 */
export class NameServer {
  /** The number of queries that wait, by the sandbox of their container. */
  readonly #waiting = new Map<string, number>();

  constructor(private readonly deps: NameServerDeps) {}

  /** Undefined for a malformed query. */
  answer(question: Question): Buffer | undefined | Promise<Buffer | undefined> {
    const ignore = (error: unknown): undefined => {
      this.deps.log.debug({ addr: question.asker, error: errorText(error) }, 'a question for a name was not answered');
    };
    try {
      const packet = queryOf(question.message);
      if (packet === undefined) return undefined;
      return this.#own(question, packet) ?? this.#later(question, packet).catch(ignore);
    } catch (error) {
      return ignore(error);
    }
  }

  #clientOf({ network, asker: address }: Question): DnsClient | undefined {
    return this.deps.local()?.clients.get(`${network} ${address}`);
  }

  #networksOf(question: Question): readonly OverlayPlan[] {
    const networks = this.#clientOf(question)?.networks;
    if (networks !== undefined) return networks;
    return Object.values(this.deps.spec().networks).flatMap(({ plan }) => (plan.key === question.network ? plan : []));
  }

  /** The answer for a name of the swarm. Undefined for any other. */
  #own(question: Question, packet: Packet): Buffer | undefined {
    const [asked] = packet.questions ?? [];
    if (asked === undefined) return undefined;
    const { name, type } = asked;
    const shared = this.#clientOf(question)?.shared;
    for (const plan of this.#networksOf(question)) {
      const answers = plan.id === shared?.networkId ? hidden(plan, shared, name) : this.#records(plan, name, type);
      if (answers !== undefined) return encodeAnswer(packet, answers, FLAGS | AUTHORITATIVE_ANSWER, question.way);
    }
    return undefined;
  }

  #records(plan: OverlayPlan, name: string, type: string): Answer[] | undefined {
    if (type === 'PTR') return this.#pointers(plan, name);
    return this.#addresses(this.deps.view(plan.id)?.names.find(name), name, type);
  }

  /** Rotates the addresses randomly, because clients use the first one. Names known here have no IPv6 addresses. */
  #addresses(found: readonly string[] | undefined, name: string, type: string): Answer[] | undefined {
    if (found === undefined) return undefined;
    if (type === 'AAAA' || type === 'MX') return [];
    // A container may be named like a public domain, and still needs that domain's TXT or SOA records.
    if (type !== 'A' && type !== 'ANY') return undefined;
    const first = randomInt(this.deps.random, found.length);
    const addresses = [...found.slice(first), ...found.slice(0, first)];
    return addresses.map((data) => ({ type: 'A', name, ttl: ANSWER_TTL_S, data }));
  }

  #pointers({ id, key }: OverlayPlan, name: string): Answer[] | undefined {
    const address = reversedAddress(name);
    if (address === undefined) return undefined;
    const data = this.deps.view(id)?.names.nameOf(address) ?? this.deps.local()?.tasks.get(`${key} ${address}`);
    return data === undefined ? undefined : [{ type: 'PTR', name, ttl: ANSWER_TTL_S, data }];
  }

  async #later(question: Question, packet: Packet): Promise<Buffer> {
    const empty = (code: number): Buffer => encodeAnswer(packet, [], FLAGS | code, question.way);
    const sandbox = this.#clientOf(question)?.container.sandbox ?? '';
    try {
      if (this.#count(sandbox, 1) > WAITING_MAX) return empty(REFUSED);
      const knowsEnough = (): boolean => this.#knowsEnough(question, packet);
      if (!knowsEnough()) await this.deps.until(knowsEnough, LEARNING_MAX_MS);
      const own = this.#own(question, packet);
      const client = this.#clientOf(question);
      if (own !== undefined || client === undefined) return own ?? empty(SERVFAIL);
      if (this.#isUnready(packet, client)) return empty(NXDOMAIN);
      return (await this.#forward(question, client)) ?? empty(SERVFAIL);
    } finally {
      this.#count(sandbox, -1);
    }
  }

  #count(sandbox: string, change: number): number {
    const count = (this.#waiting.get(sandbox) ?? 0) + change;
    if (count === 0) this.#waiting.delete(sandbox);
    else this.#waiting.set(sandbox, count);
    return count;
  }

  #knowsEnough(question: Question, { questions }: Packet): boolean {
    const client = this.#clientOf(question);
    const asked = questions?.[0]?.name.toLowerCase() ?? '';
    if (client === undefined) return false;
    // The engine resolves a container's own names too, but not with the name of the network behind them.
    if (client.isUnnamed && client.networks.some(({ name }) => asked.endsWith(`.${name.toLowerCase()}`))) return false;
    return client.networks.every(({ id }) => this.deps.view(id)?.isSynced);
  }

  /** Whether the name is that of another task here that takes no connections. */
  #isUnready({ questions }: Packet, { networks, container: { sandbox } }: DnsClient): boolean {
    const name = questions?.[0]?.name.toLowerCase();
    const unready = this.deps.local()?.unready;
    return networks.some(({ key }) => (unready?.get(`${key} ${name}`) ?? sandbox) !== sandbox);
  }

  async #forward(question: Question, client: DnsClient): Promise<Buffer | undefined> {
    const { machine } = this.deps;
    const ofEngine = await machine.askEngine(client.container, question);
    if (ofEngine !== 'away' && !leadsToNeighbour(ofEngine, client)) return ofEngine;
    if (client.isInternal) return undefined;
    for (const host of client.nameServers.length > 0 ? client.nameServers : await machine.nameServers()) {
      const answer = await machine.askServer(host, question);
      const code = (answer?.[3] ?? SERVFAIL) & 0x0f;
      if (code !== SERVFAIL && code !== REFUSED) return answer;
    }
    return undefined;
  }
}

/** The address whose name a reverse look-up asks for. */
function reversedAddress(name: string): string | undefined {
  return /^(\d+)\.(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa$/i.exec(name)?.slice(1).reverse().join('.');
}

/** In the proxy's network, the addresses of others have no names. The engine would tell those of its containers. */
function hidden({ subnets }: OverlayPlan, own: TaskAttachment, name: string): Answer[] | undefined {
  const address = reversedAddress(name) ?? own.address;
  return address !== own.address && subnets.some((subnet) => hasAddress(subnet, address)) ? [] : undefined;
}

/** The engine resolves the hostname of every container here that shares a network with the client, whatever its stack. */
function leadsToNeighbour(answer: Buffer | undefined, { shared, networks }: DnsClient): boolean {
  const plan = networks.find(({ id }) => id === shared?.networkId);
  if (answer === undefined || plan === undefined) return false;
  return addressesIn(answer).some(
    (address) => address !== shared?.address && plan.subnets.some((subnet) => hasAddress(subnet, address)),
  );
}

/** None if the answer cannot be decoded. It then comes from a server outside, and the client may understand it. */
function addressesIn(answer: Buffer): readonly string[] {
  try {
    return (decode(answer).answers ?? []).flatMap((record) => (record.type === 'A' ? record.data : []));
  } catch {
    return [];
  }
}

/** Only what an answer needs, because many queries may wait. */
function queryOf(message: Buffer): Packet | undefined {
  if (message.length > QUERY_BYTES_MAX) return undefined;
  const { type, id, questions = [], additionals = [] } = decode(message);
  const extension = additionals.filter((record) => record.type === 'OPT').slice(0, 1);
  return type === 'query' ? { id, questions: questions.slice(0, 1), additionals: extension } : undefined;
}
