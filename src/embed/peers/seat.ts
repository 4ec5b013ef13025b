import {
  backOffMs,
  errorText,
  listOf,
  refusal,
  SECOND_MS,
  sleep,
  splitHostPort,
  type Clock,
  type Disk,
  type Logger,
} from '../../base/index.js';
import { ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import { StateFile } from '../../engine-api/index.js';
import { askSharedPort, preSharedKey, SharedPort } from '../../platform/rpc/shared-port.js';
import type { RpcNetwork } from '../../rpc/index.js';
import { addressesOf, isOfThisMachine, resolved, savedAddresses, type Addresses } from '../addresses.js';
import { settingsOf } from '../options.js';
import type { NodeOptions } from '../types.js';
import type { Greeting, Question } from './greeting.js';
import type { PeerDeps, PeerOptions } from './peer.js';

/** Pause before names are looked up again. The name of a new container may appear after its process has started. */
const LOOKUP_BACK_OFF = { factorMs: 250, maxMs: 5 * SECOND_MS };
const LOOKUPS_MAX = 16;

/** The entry of `peers` that this process has taken, with its open port. */
export interface Seat
  extends AsyncDisposable,
    Pick<PeerOptions, 'peers' | 'self' | 'addresses'>,
    Pick<PeerDeps, 'ask'> {
  /** The manager listens with this. */
  readonly listen: RpcNetwork['listen'];
  answerWith(answer: (question: Question) => Promise<Greeting>): void;
}

export interface SeatDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Candidate {
  readonly self: string;
  readonly addresses: Addresses;
}

/** Listens at a free entry of this machine, if possible the one of the last run. Undefined without `peers`. */
export async function takeSeat(options: NodeOptions, deps: SeatDeps, signal: AbortSignal): Promise<Seat | undefined> {
  if (options.peers === undefined || options.secret === undefined) return undefined;
  const peers = options.peers.toSorted();
  const key = await preSharedKey(options.secret);
  const saved = await new StateFile(`${settingsOf(options).stateDir}/${ENGINE_NODE_DIRECTORY}`, deps).load();
  const isFormer = ({ addresses }: Candidate) =>
    Number(savedAddresses(addresses).advertiseAddr === saved?.advertiseAddr);
  for (let lookups = 1; ; lookups++) {
    const { candidates, unresolved } = await entriesOfThisMachine(peers, options);
    const problems: string[] = [];
    for (const candidate of candidates.toSorted((a, b) => isFormer(b) - isFormer(a))) {
      try {
        const port = await SharedPort.open(candidate.addresses.listenAddr, key, deps);
        return seatAt(port, key, { ...candidate, peers });
      } catch (error) {
        problems.push(errorText(error));
      }
    }
    const reason = listOf([...problems, ...unresolved]) || 'behind NAT, name its entry with advertise';
    const text = `peers: none is a free address of this machine: ${reason}`;
    if (unresolved.length === 0 || lookups === LOOKUPS_MAX) throw refusal(text);
    deps.log.warn({ reason }, 'this process has found no entry of its own among its peers, will retry');
    await sleep(deps.clock, backOffMs(lookups, LOOKUP_BACK_OFF), signal);
  }
}

/** @returns them, and the errors of the names that have no address. */
async function entriesOfThisMachine(peers: readonly string[], options: NodeOptions) {
  const { advertise, listen } = options;
  const hasPort = (entry: string) => listen === undefined || splitHostPort(entry).port === splitHostPort(listen).port;
  const candidateOf = async (self: string): Promise<Candidate | undefined> => {
    if (advertise === undefined && !isOfThisMachine((await resolved(self)).ip)) return undefined;
    return {
      self,
      addresses: await addressesOf({ ...options, advertise: self }, async () => splitHostPort(self).port),
    };
  };
  const results = await Promise.allSettled(
    (advertise === undefined ? peers.filter(hasPort) : [advertise]).map(candidateOf),
  );
  return {
    candidates: results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : [])),
    unresolved: results.flatMap((result) => (result.status === 'rejected' ? errorText(result.reason) : [])),
  };
}

/** Only processes that know the secret get to speak, and those may become managers. So their JSON is trusted. */
function seatAt(port: SharedPort, key: Buffer, place: Pick<Seat, 'peers' | 'self' | 'addresses'>): Seat {
  return {
    ...place,
    listen: async (_addr, listening) => port.serve(listening),
    ask: async (address, question, signal) =>
      JSON.parse(await askSharedPort(address, key, JSON.stringify(question), signal)) as Greeting,
    answerWith: (answer) => {
      port.answerer = async (line) => JSON.stringify(await answer(JSON.parse(line) as Question));
    },
    [Symbol.asyncDispose]: () => port[Symbol.asyncDispose](),
  };
}
