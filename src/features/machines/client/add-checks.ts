import { DEFAULT_VXLAN_PORT } from '../../../api/index.js';
import { refusal, splitHostPort } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';
import type { NetworkOptionsEvent } from '../../encryption/client/network-options.js';
import { isPublicHost } from '../../encryption/model/index.js';
import { chooseAddress, nodeIdOf, type AddressChoice } from './checks.js';
import type { Build, Facts, Machine, PackageFile, RestoredSwarm, RestoreSource, Workstation } from './machine.js';
import { choosePackage } from './packages.js';
import { portProblems, type Peer } from './ports.js';
import { sshTargetOf, type SshTarget } from './ssh-target.js';
import type { MachineEvent } from './steps.js';
import type { SshPeer, SwarmView } from './swarm-view.js';

/** The most nodes that the port check includes. More would make it slow, and `cluster doctor` tests them all. */
const PEERS_MAX = 32;
const PEERS_BY_SSH_MAX = 5;

const INSTALL_ESP = 'and this kernel cannot: install one with ESP (the modules esp4 and xfrm_user, and AES-GCM)';
const NO_ESP = `the swarm encrypts its traffic, ${INSTALL_ESP}, or turn encryption off with "swarmctl cluster update --network-opt-rm encrypted"`;

export interface AddRequest {
  readonly target: SshTarget;
  /** Whether ssh may prompt the user, as for a password. */
  readonly mayAsk: boolean;
  /** The docker context that reaches the swarm. With `init`, the one to create, by default named after the machine. */
  readonly context?: string | undefined;
  readonly socket: string;
  readonly init?: boolean;
  /** With `init`: the backup from which the swarm is restored, instead of creating a new one. */
  readonly restore?: RestoreSource | undefined;
  readonly manager?: boolean;
  readonly advertiseAddr?: string;
  readonly package?: string;
  readonly encrypt?: boolean;
  readonly portCheck?: boolean;
}

/** A change to the machine or the swarm, reported before it is made. */
export type AddStep =
  | { readonly kind: 'installing'; readonly build: Build }
  | { readonly kind: 'limiting logs' | 'encrypting' | 'labelling' | 'restoring' | 'unlocking' }
  | { readonly kind: 'removing manager'; readonly name: string }
  | { readonly kind: 'starting'; readonly restartsDocker: boolean }
  | { readonly kind: 'creating swarm'; readonly address: string }
  | { readonly kind: 'joining'; readonly address: string; readonly role: 'manager' | 'worker' }
  | { readonly kind: 'creating context'; readonly context: string };

export type AddEvent =
  | MachineEvent
  | AddStep
  | NetworkOptionsEvent
  | { readonly kind: 'foreign address' | 'testing ports'; readonly address: string }
  | { readonly kind: 'peer failed'; readonly name: string; readonly error: unknown }
  | { readonly kind: 'peers without ssh'; readonly count: number }
  | { readonly kind: 'replacing'; readonly build: Build }
  | { readonly kind: 'logs unlimited'; readonly advice: string }
  | { readonly kind: 'not encrypted'; readonly why: 'declined' | 'no esp' | 'in use' }
  | { readonly kind: 'stays worker'; readonly nodeId: string }
  | { readonly kind: 'restored'; readonly restored: RestoredSwarm }
  | { readonly kind: 'reading backup' | 'interrupted' };

/** Reports a step, and then runs it. */
export type TakeStep = <T>(step: AddStep, work: () => Promise<T>) => Promise<T>;

/** One run of `node add`. */
export interface AddContext {
  readonly connection: Connection;
  readonly workstation: Workstation;
  readonly machine: Machine;
  readonly request: AddRequest;
  readonly report: Report<AddEvent>;
  readonly packages: readonly PackageFile[];
  /** The swarm to join. Undefined if the machine creates a new one. */
  readonly swarm: SwarmView | undefined;
}

export interface Prepared {
  readonly file: PackageFile;
  readonly build: Build;
  readonly address: string;
}

/** Checks a machine that is not a node yet. It stages the package, and changes nothing else. */
export async function prepare(
  adding: AddContext,
  facts: Facts,
): Promise<{ readonly prepared?: Prepared; readonly problems: readonly string[] }> {
  const { machine, packages, report } = adding;
  const file = choosePackage(packages, facts);
  // Addresses cannot be listed without the program `ip`. Another check reports that it is missing.
  const choice = facts.missingPrograms.includes('ip') ? undefined : await addressOf(adding, facts);
  const address = choice !== undefined && 'address' in choice ? choice.address : undefined;
  const problems = [
    ...(choice !== undefined && 'problem' in choice ? [choice.problem] : []),
    ...(address === undefined ? [] : await encryptionProblems(adding, address)),
  ];
  if (typeof file === 'string') return { problems: [file, ...problems] };
  await report({ kind: 'copying', file });
  const build = await machine.stage(file);
  const obstacle =
    facts.hasSystemd && facts.docker !== undefined
      ? await machine.setupObstacle(facts.missingPrograms.length === 0)
      : undefined;
  if (obstacle !== undefined) problems.push(obstacle);
  if (address === undefined) return { problems };
  if (address === adding.request.advertiseAddr && !facts.addresses.some((one) => one.address === address)) {
    await report({ kind: 'foreign address', address });
  }
  if (adding.request.portCheck !== false) problems.push(...(await checkPorts(adding, address, facts)));
  if (adding.request.restore !== undefined && problems.length === 0 && facts.docker !== undefined) {
    await report({ kind: 'reading backup' });
    await machine.restore(adding.request.restore, address, 'staged');
  }
  return { prepared: { file, build, address }, problems };
}

async function encryptionProblems(
  { machine, request, swarm }: AddContext,
  address: string,
): Promise<readonly string[]> {
  if (swarm !== undefined) {
    const problem = swarm.isEncrypted && !(await machine.canEncrypt()) ? NO_ESP : swarm.joinObstacle(address);
    return problem === undefined ? [] : [problem];
  }
  const mustEncrypt = isPublicHost(address) && request.encrypt !== false && request.restore === undefined;
  if (!mustEncrypt || (await machine.canEncrypt())) return [];
  return [
    `a swarm at the public address ${address} encrypts its traffic, ${INSTALL_ESP}, or accept clear text with --no-encrypt`,
  ];
}

/** A machine that joins takes the address from which it reaches the managers, as with `docker swarm join`. */
async function addressOf({ machine, request, swarm }: AddContext, facts: Facts): Promise<AddressChoice> {
  const [manager] = swarm?.managers ?? [];
  if (manager === undefined || request.advertiseAddr !== undefined) return chooseAddress(facts, request.advertiseAddr);
  const address = await machine.sourceAddress(splitHostPort(manager).host);
  return address === undefined ? { problem: `it has no route to the manager ${manager}: connect them` } : { address };
}

async function checkPorts(
  adding: AddContext,
  address: string,
  { hasNetworkProcess }: Facts,
): Promise<readonly string[]> {
  const { machine, request, swarm, report } = adding;
  await report({ kind: 'testing ports', address });
  await using connections = new AsyncDisposableStack();
  // A machine that returns with its old state may still be listed as a node. It is not its own peer.
  const others = swarm?.peers.filter(({ host }) => host !== address) ?? [];
  const peers: Peer[] = [];
  for (const [at, peer] of others.slice(0, PEERS_MAX).entries()) {
    peers.push({ ...peer, machine: at < PEERS_BY_SSH_MAX ? await reachPeer(adding, peer, connections) : undefined });
  }
  const silent = others.length - peers.filter((peer) => peer.machine !== undefined).length;
  if (silent > 0) await report({ kind: 'peers without ssh', count: silent });
  const isManager = swarm === undefined || request.manager === true;
  const dataPort = swarm?.dataPort ?? DEFAULT_VXLAN_PORT;
  return await portProblems(machine, { address, isManager, dataPort, hasNetworkProcess }, peers);
}

/**
 * Logs in to the peer's machine, if one of its addresses leads there. Any other machine would test the wrong path, and
 * one that takes part twice would wait for its own lock.
 */
async function reachPeer(
  { connection: { signal }, workstation, report }: AddContext,
  { id, name, ssh }: SshPeer,
  connections: AsyncDisposableStack,
): Promise<Machine | undefined> {
  let error: unknown;
  for (const target of ssh.flatMap((text) => sshTargetOf(text) ?? [])) {
    try {
      const machine = connections.use(await workstation.connect(target, false, signal));
      if (nodeIdOf(await machine.gatherFacts()) === id) return machine;
      error = refusal(`${target.text} is another machine`);
    } catch (failure) {
      signal.throwIfAborted();
      error = failure;
    }
  }
  if (error !== undefined) await report({ kind: 'peer failed', name, error });
  return undefined;
}
