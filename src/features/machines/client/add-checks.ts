import { DEFAULT_VXLAN_PORT } from '../../../api/index.js';
import { errorText, splitHostPort } from '../../../base/index.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { chooseAddress, type AddressChoice } from './checks.js';
import type { Build, Facts, Machine, MachineTools, PackageFile } from './machine.js';
import { choosePackage } from './packages.js';
import { portProblems, type Peer } from './ports.js';
import { sshTargetOf } from './ssh-target.js';
import { tell } from './steps.js';
import type { SwarmView } from './swarm-view.js';

/** More nodes would make the test slow, and tell little more. The doctor tests them all. */
const PEERS_MAX = 32;
const PEERS_BY_SSH_MAX = 5;

const NO_ESP =
  'the swarm encrypts its traffic, and this kernel cannot: install one with ESP (the modules esp4 and xfrm_user, ' +
  'and AES-GCM), or turn encryption off with "swarmctl cluster update --network-opt-rm encrypted"';

export interface AddFlags {
  readonly init?: boolean;
  readonly manager?: boolean;
  readonly advertiseAddr?: string;
  readonly package?: string;
  readonly encrypt?: boolean;
  readonly portCheck?: boolean;
}

/** One run of `node add`. */
export interface Addition {
  readonly session: Session;
  readonly tools: MachineTools;
  readonly machine: Machine;
  readonly flags: AddFlags;
  readonly packages: readonly PackageFile[];
  /** Undefined if the machine is to begin one. */
  readonly swarm: SwarmView | undefined;
}

export interface Prepared {
  readonly file: PackageFile;
  readonly build: Build;
  readonly address: string;
}

/** The checks of a machine that is no node yet. They stage the package, and change nothing else. */
export async function prepare(
  addition: Addition,
  facts: Facts,
): Promise<{ readonly prepared?: Prepared; readonly problems: readonly string[] }> {
  const { session, machine, packages, swarm } = addition;
  const file = choosePackage(packages, facts);
  // Without the program ip, which is named as missing, no address is known.
  const choice = facts.missingPrograms.includes('ip') ? undefined : await addressOf(addition, facts);
  const address = choice !== undefined && 'address' in choice ? choice.address : undefined;
  const problems = [
    ...(choice !== undefined && 'problem' in choice ? [choice.problem] : []),
    ...(choice !== undefined && swarm?.isEncrypted === true && !(await machine.canEncrypt()) ? [NO_ESP] : []),
  ];
  if (typeof file === 'string') return { problems: [file, ...problems] };
  await tell(session, machine, `copying ${file.name} to a temporary folder`);
  const build = await machine.stage(file);
  const obstacle = facts.hasSystemd && facts.docker !== undefined ? await machine.setupObstacle() : undefined;
  if (obstacle !== undefined) problems.push(obstacle);
  if (address === undefined) return { problems };
  if (address === addition.flags.advertiseAddr && !facts.addresses.some((one) => one.address === address)) {
    await tell(session, machine, `warning: no device has ${address}, so NAT must forward that address to it`);
  }
  if (addition.flags.portCheck !== false) problems.push(...(await checkPorts(addition, address)));
  return { prepared: { file, build, address }, problems };
}

/** A machine that joins takes the address from which it reaches the managers, as with `docker swarm join`. */
async function addressOf({ machine, flags, swarm }: Addition, facts: Facts): Promise<AddressChoice> {
  const [manager] = swarm?.managers ?? [];
  if (manager === undefined || flags.advertiseAddr !== undefined) return chooseAddress(facts, flags.advertiseAddr);
  const address = await machine.sourceAddress(splitHostPort(manager).host);
  return address === undefined ? { problem: `it has no route to the manager ${manager}: connect them` } : { address };
}

async function checkPorts(addition: Addition, address: string): Promise<readonly string[]> {
  const { session, tools, machine, flags, swarm } = addition;
  await tell(session, machine, `testing the swarm's ports at ${address}`);
  await using connections = new AsyncDisposableStack();
  // A machine that comes back with its state may still be listed.
  const others = swarm?.peers.filter(({ host }) => host !== address) ?? [];
  const peers: Peer[] = [];
  for (const [at, { ssh, ...peer }] of others.slice(0, PEERS_MAX).entries()) {
    const target = at < PEERS_BY_SSH_MAX ? sshTargetOf(ssh ?? '') : undefined;
    const failed = async (error: unknown): Promise<undefined> => {
      session.signal.throwIfAborted();
      await tell(session, machine, `${peer.name} cannot help with the test: ${errorText(error)}`);
    };
    const reached = target && (await tools.connect(target, false, session.signal).catch(failed));
    peers.push({ ...peer, machine: connections.use(reached) });
  }
  const silent = others.length - peers.filter((peer) => peer.machine !== undefined).length;
  if (silent > 0) {
    const rest = `UDP and the way back are tested only after the join for ${silent} of the nodes, for lack of ssh`;
    await tell(session, machine, rest);
  }
  const isManager = swarm === undefined || flags.manager === true;
  return await portProblems(machine, { address, isManager, dataPort: swarm?.dataPort ?? DEFAULT_VXLAN_PORT }, peers);
}
