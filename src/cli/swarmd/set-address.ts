import { resolve } from 'node:path';

import { Command } from 'commander';

import { errorText, invalid, NEVER, parseIp, refusal, sleep, type Clock } from '../../base/index.js';
import { ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import { AddressChangeFile, withChange } from '../../engine-api/cluster/address-change.js';
import {
  hostOf,
  interfaceWith,
  isUnspecifiedAddress,
  resolveDataPathAddress,
} from '../../engine-api/cluster/addresses.js';
import type { SavedStart } from '../../engine-api/cluster/state-file.js';
import { StateFile } from '../../engine-api/index.js';
import { becomesPublic } from '../../features/encryption/model/public-hosts.js';
import { hostInterfaces, NodeDisk, SystemClock, tlsTarget } from '../../platform/index.js';
import { managerAddress } from './program.js';

/** A daemon that has just started waits 20 s for its node before it begins, and the restart takes up to 15 s. */
const APPLY_TIMEOUT_MS = 40_000;
const CHECK_MS = 200;

const AFTER_MOVE = `If ssh reaches this machine at a new address too, run on your computer:
  docker context update NAME --docker host=ssh://USER@HOST    # if the context names this machine
  docker node update --label-add com.swarmkit.ssh=USER@HOST NODE
`;

interface AddressFlags {
  readonly stateDir: string;
  readonly advertiseAddr?: string;
  readonly dataPathAddr?: string;
  readonly manager?: string;
  readonly nat?: boolean;
  readonly public?: boolean;
}

/** `swarmd set-address`. It takes `--state-dir` on either side of its name. */
export function setAddressCommand(parent: Command): Command {
  const command = new Command('set-address')
    .description(
      'Change the address of this node, or tell it the new address of a manager. The node keeps its identity, its ' +
        'state and its tasks. swarmd may be running.',
    )
    .option('--advertise-addr <address>', 'IP address or interface at which other nodes reach this one')
    .option('--data-path-addr <address>', 'the same for the traffic of containers, if that uses another address')
    .option(
      '--manager <host:port>',
      'address of a manager, if this node reaches none; default port: 2377',
      managerAddress,
    )
    .option('--nat', 'accept addresses that this machine does not have, because they are forwarded to it')
    .option('--public', 'accept a public address in place of private ones');
  for (const option of parent.options) if (option.name() === 'state-dir') command.addOption(option);
  return command.action(async (own: AddressFlags) => {
    const { stateDir } = command.getOptionValueSource('stateDir') === 'cli' ? own : parent.opts<AddressFlags>();
    await setAddress({ ...own, stateDir });
  });
}

async function setAddress(flags: AddressFlags): Promise<void> {
  const { stateDir, advertiseAddr, dataPathAddr, manager = '', nat } = flags;
  const change = {
    advertiseHost: ownHost('--advertise-addr', advertiseAddr, nat),
    dataPathHost: ownHost('--data-path-addr', dataPathAddr, nat),
    managerAddr: manager,
  };
  if (Object.values(change).every((value) => value === '')) {
    throw invalid('nothing to change: give --advertise-addr, --data-path-addr or --manager');
  }
  const directory = resolve(stateDir, ENGINE_NODE_DIRECTORY);
  const disk = new NodeDisk();
  const saved = await new StateFile(directory, { disk }).read();
  if (saved === undefined) {
    throw refusal(
      `${stateDir} holds no node of a swarmd with --engine-api: check --state-dir, and run this as root. ` +
        'Without --engine-api, restart swarmd with --advertise-remote-api or --join-addr instead',
    );
  }
  if (flags.public !== true) refusePublic(saved, withChange(saved, change, hostInterfaces()));
  const file = new AddressChangeFile(directory, { disk });
  await file.add(change);
  process.stdout.write('The change is stored. Waiting for swarmd to apply it; start swarmd if it is stopped.\n');
  const clock = new SystemClock();
  const outcome = (await isApplied(file, clock))
    ? 'swarmd has applied it. "swarmctl cluster doctor" shows whether all nodes are back.'
    : 'swarmd has not applied it yet. It does so at its next start. If it is running, see its log.';
  process.stdout.write(`${outcome}\n${change.advertiseHost && AFTER_MOVE}`);
  if (manager !== '') await warnIfUnreachable(manager, clock);
}

/** A node that reaches no manager cannot ask whether the swarm's networks are encrypted. */
function refusePublic(before: SavedStart, after: SavedStart): void {
  const host = dataHostOf(after);
  if (!becomesPublic([dataHostOf(before)], [host])) return;
  throw refusal(
    `the containers' traffic would cross the public address ${host}, in clear text unless their networks are ` +
      'encrypted: give a private --data-path-addr, or accept that with --public',
  );
}

/** A node without an address of its own uses the one from which it reaches its manager, which is of the same kind. */
function dataHostOf({ dataPathAddr, advertiseAddr, remoteAddr }: SavedStart): string {
  return dataPathAddr || hostOf(advertiseAddr || remoteAddr);
}

/** This is no refusal: when all managers have moved, the others may not listen at their new addresses yet. */
async function warnIfUnreachable(addr: string, clock: Clock): Promise<void> {
  try {
    (await tlsTarget(addr, { kind: 'unverified' }).connect(clock, NEVER)).destroy();
  } catch (error) {
    process.stderr.write(
      `warning: --manager: no manager answers at ${addr} (${errorText(error)}). ` +
        'If the address is wrong, repeat this command with the right one. Otherwise check that manager and its firewall.\n',
    );
  }
}

/** A manager would pass a mistyped address on to all nodes, which then could not reach it to learn the right one. */
function ownHost(flag: string, given: string | undefined, isBehindNat = false): string {
  if (given === undefined) return '';
  const interfaces = hostInterfaces();
  if (interfaces.some(({ name }) => name === given)) return resolveDataPathAddress(given, interfaces);
  if (parseIp(given) === undefined || isUnspecifiedAddress(given)) {
    throw invalid(`${flag}: must be an IP address or a network interface of this machine, without a port`);
  }
  if (isBehindNat || interfaceWith(given, interfaces) !== undefined) return given;
  const own = interfaces.filter(({ loopback, managed }) => !loopback && !managed).flatMap(({ addresses }) => addresses);
  throw invalid(
    `${flag}: this machine does not have ${given} (it has ${own.join(', ') || 'none'}): if that address is forwarded to it, add --nat`,
  );
}

async function isApplied(file: AddressChangeFile, clock: Clock): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < APPLY_TIMEOUT_MS; waitedMs += CHECK_MS) {
    await sleep(clock, CHECK_MS, NEVER);
    if (!(await file.exists())) return true;
  }
  return false;
}
