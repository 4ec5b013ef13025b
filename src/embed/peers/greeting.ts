// What peers tell each other, and what follows from it.
//
// Only the first peer of the sorted list creates a swarm, and only when all peers have said that they have none. A
// majority would not do: two that have lost their directories must not outvote the third, which has the data.
import { Code, isSwarmError, listOf } from '../../base/index.js';

/** A swarm with this many managers survives the loss of a directory. No program gets a smaller one from more peers. */
const SAFE_MANAGERS = 3;

/** How far a peer has come. */
export type Stage =
  /** It has no node. */
  | 'empty'
  /** It has begun to create or join a swarm, and its program has never had the node. */
  | 'forming'
  | 'member';

export interface Question {
  /** Asks for a token, with which the caller becomes the manager at this address. */
  readonly joinsAt?: string;
}

export interface Greeting {
  /** The entry of `peers` that the answering process has taken. */
  readonly self: string;
  /** Its list, sorted. */
  readonly peers: readonly string[];
  readonly stage: Stage;
  /** How many managers its swarm has, as far as it knows. It is 0 unless it runs and has a leader. */
  readonly managers: number;
  /** Empty while it has no certificate. */
  readonly clusterId: string;
  /** Changes with each start of the process, and each time that it becomes empty again. */
  readonly stamp: string;
  readonly token?: string;
}

/** What came back from each address. */
export type Answers = ReadonlyMap<string, Greeting | Error>;

export type EmptyStep =
  | { readonly kind: 'join'; readonly inviters: readonly string[] }
  /** Safe once two rounds in a row give the same stamps: between those rounds, all peers were empty at once. */
  | { readonly kind: 'create'; readonly stamps: string }
  | { readonly kind: 'wait' | 'refuse'; readonly reason: string };

/** What an empty peer does next. */
export function emptyStep(own: Greeting, answers: Answers): EmptyStep {
  const others = [...answers].filter(([address]) => address !== own.self);
  const inviters = others.flatMap(([address, answer]) =>
    mayInvite(answer) && !wouldForget(answer, own) ? address : [],
  );
  if (inviters.length > 0) return { kind: 'join', inviters };
  if (others.length > 0 && others.every(([, answer]) => isSwarmError(answer, Code.UNAUTHENTICATED))) {
    const who = listOf(others.map(([address]) => address));
    return { kind: 'refuse', reason: `secret: it is not that of ${who}: give all peers the same one` };
  }
  const obstacles = [...answers].flatMap(([address, answer]) => obstacleToCreating(own, address, answer) ?? []);
  const [obstacle] = obstacles.filter(({ kind }) => kind === 'refuse').concat(obstacles);
  if (obstacle !== undefined) return obstacle;
  if (own.self !== own.peers[0]) return { kind: 'wait', reason: `${own.peers[0]} is to create the swarm` };
  return { kind: 'create', stamps: others.map(([, answer]) => (answer as Greeting).stamp).join() };
}

function obstacleToCreating(own: Greeting, address: string, answer: Greeting | Error): EmptyStep | undefined {
  // Behind NAT, a machine may not reach its own address.
  if (answer instanceof Error)
    return address === own.self ? undefined : { kind: 'wait', reason: `${address}: ${answer.message}` };
  const isRightProcess = address === own.self ? answer.stamp === own.stamp : answer.self === address;
  if (!isRightProcess) return { kind: 'wait', reason: `${address} leads to another process than the one that took it` };
  if (answer.stage !== 'empty' && wouldForget(answer, own))
    return { kind: 'wait', reason: `peers: ${address} has only ${listOf(answer.peers)}: restart it with this list` };
  if (answer.stage !== 'empty') return { kind: 'wait', reason: `${address} is entering a swarm` };
  if (answer.peers.join() === own.peers.join()) return undefined;
  return { kind: 'refuse', reason: `peers: ${address} has ${listOf(answer.peers)}: give all peers the same list` };
}

/**
 * What a peer with a directory does with `forceNewCluster`, which erases all that only the others have. As for a new
 * swarm, all of them must have said that they have nothing.
 */
export function forcedStep(
  own: Greeting,
  answers: Answers,
): 'force' | 'resume' | { readonly unsure: readonly string[] } {
  const others = greetingsOfOthers(own, answers);
  const isEmpty = (address: string) => others.some(({ self, stage }) => self === address && stage !== 'member');
  const unsure = own.peers.filter((address) => address !== own.self && !isEmpty(address));
  const members = [own, ...others].filter(({ stage }) => stage === 'member');
  if (others.some(({ managers }) => managers > 0)) return 'resume';
  if (unsure.length === 0) return 'force';
  return members.length * 2 > own.peers.length ? 'resume' : { unsure };
}

/** Whether the node may be given to its program, so that what that writes survives the loss of one directory. */
export function isFormed(own: Greeting, answers: Answers): boolean {
  const all = [own, ...greetingsOfOthers(own, answers)];
  const needed = Math.min(SAFE_MANAGERS, own.peers.length);
  const isSafe = all.filter(({ managers }) => managers >= needed).length >= needed;
  return own.managers > 0 && (isSafe || all.some(({ stage }) => stage === 'member'));
}

/** Whether all peers can talk, but none has a leader, and none has ever given its node to a program. */
export function isStranded(own: Greeting, answers: Answers): boolean {
  const all = [own, ...greetingsOfOthers(own, answers)];
  return all.length === own.peers.length && !all.some(mayInvite);
}

/** The peers whose programs have had a node of another swarm. */
export function strangers(own: Greeting, answers: Answers): readonly string[] {
  const isStranger = ({ stage, clusterId }: Greeting): boolean =>
    stage === 'member' && ![clusterId, own.clusterId].includes('') && clusterId !== own.clusterId;
  return greetingsOfOthers(own, answers)
    .filter(isStranger)
    .map(({ self }) => self);
}

function greetingsOfOthers(own: Greeting, answers: Answers): readonly Greeting[] {
  return [...answers].flatMap(([address, answer]) =>
    answer instanceof Error || address === own.self || answer.self !== address ? [] : answer,
  );
}

/** Whether a peer's short list lacks the newcomer. After the loss of its directory, it could create a second swarm. */
function wouldForget(answer: Greeting | Error, newcomer: Greeting): boolean {
  return !(answer instanceof Error) && answer.peers.length < SAFE_MANAGERS && !answer.peers.includes(newcomer.self);
}

function mayInvite(answer: Greeting | Error): boolean {
  return !(answer instanceof Error) && (answer.stage === 'member' || answer.managers > 0);
}
