import {
  create,
  ENCRYPTED_OPTION,
  isEncryptedNetwork,
  isIngressNetwork,
  nameOf,
  needsNewerLeader,
  NetworkOptionsChangeSchema,
  onLatest,
  type Cluster,
  type IngressChange,
  type Network,
  type NetworkOptionsChange,
} from '../../../api/index.js';
import { backOffMs, Code, sleep, SwarmError, listOf } from '../../../base/index.js';
import { clearTextNetworks } from '../../../features/encryption/model/findings.js';
import {
  defaultNetworkOptions,
  encryptsByDefault,
  managersWithoutNetworkOptions,
  networkOptionsProblem,
  optionTexts,
} from '../../../features/encryption/model/index.js';
import { olderManagersWords } from '../../../specs/older-managers.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseOptions } from '../values/pairs.js';

/** The wait for tasks that are stopping: about a minute in all. */
const RETRY = { factorMs: 500, maxMs: 8_000 };
const RETRIES_MAX = 10;

export interface NetworkOptionFlags {
  /** Each is `KEY` or `KEY=VALUE`. */
  readonly networkOpt?: readonly string[];
  readonly networkOptRm?: readonly string[];
}

interface Result {
  readonly cluster: Cluster;
  readonly ingress: IngressChange;
}

/**
 * Changes the options that new overlay networks get, and those of the ingress network unless it is in use. Tells the
 * user what stays as it was. It can be repeated at any time.
 * @example await setNetworkOptions(session, { networkOpt: ['encrypted'] })
 * @throws UsageError that names the flag. SwarmError if a node or the leader does not allow it.
 */
export async function setNetworkOptions(session: Session, flags: NetworkOptionFlags): Promise<Cluster> {
  const set = parseOptions('--network-opt', flags.networkOpt ?? []);
  const change = create(NetworkOptionsChangeSchema, { set, remove: [...(flags.networkOptRm ?? [])] });
  const problem = networkOptionsProblem(change);
  if (problem !== undefined) throw new UsageError(problem);
  let result = await request(session, change);
  for (let retries = 1; retries <= RETRIES_MAX && awaitsTasks(result.ingress); retries++) {
    if (retries === 1) await session.note(`Waiting for the last tasks in network ${result.ingress.name} to stop.`);
    await sleep(session.clock, backOffMs(retries, RETRY), session.signal);
    result = await request(session, change);
  }
  await session.note((await report(session, result, flags)).join('\n'));
  return result.cluster;
}

async function request({ control, call }: Session, networkOptions: NetworkOptionsChange): Promise<Result> {
  const { cluster, ingress } = await onLatest(
    async () => {
      const [found] = (await control.listClusters({}, call)).clusters;
      if (found === undefined) throw new SwarmError(Code.NOT_FOUND, 'cluster default not found');
      return found;
    },
    ({ id, meta, spec }) =>
      control.updateCluster({ clusterId: id, clusterVersion: meta?.version, spec, networkOptions }, call),
  );
  if (cluster !== undefined && ingress !== undefined) return { cluster, ingress };
  throw needsNewerLeader('give networks default options');
}

function awaitsTasks({ services, tasks }: IngressChange): boolean {
  return services.length === 0 && tasks > 0;
}

async function report(
  { control, call }: Session,
  { cluster, ingress }: Result,
  flags: NetworkOptionFlags,
): Promise<readonly string[]> {
  const options = optionTexts(defaultNetworkOptions(cluster));
  const [{ nodes }, { networks }] = await Promise.all([control.listNodes({}, call), control.listNetworks({}, call)]);
  const kept = flags.networkOptRm?.includes(ENCRYPTED_OPTION) === true ? stillEncrypted(networks) : [];
  if (options.length === 0) {
    return [
      'New overlay networks get no default options. Existing ones keep theirs.',
      ...ingressLines(ingress),
      ...kept,
    ];
  }
  const older = managersWithoutNetworkOptions(nodes);
  const lines = [`New overlay networks get: ${options.join(', ')}.`, ...ingressLines(ingress)];
  if (older.length > 0) {
    lines.push(`Warning: ${olderManagersWords(older)}. While such a manager leads, new networks get none of this.`);
  }
  if (!encryptsByDefault(cluster)) return [...lines, ...kept];
  const clear = clearTextNetworks(networks).map(nameOf);
  if (clear.length > 0) lines.push(`Still in clear text: ${listOf(clear)}. For the steps: swarmctl cluster doctor`);
  return [
    ...lines,
    'Each node needs ESP (IP protocol 50) in its kernel and firewall. To check: swarmctl cluster doctor',
  ];
}

function stillEncrypted(networks: readonly Network[]): readonly string[] {
  const names = networks.filter((network) => isEncryptedNetwork(network) && !isIngressNetwork(network)).map(nameOf);
  if (names.length === 0) return [];
  return [
    `Still encrypted: ${listOf(names)}. To change that for a stack, run swarmctl stack rm STACK, which keeps volumes, repeat this command, and deploy it again.`,
  ];
}

function ingressLines({ name, replaced, services, tasks }: IngressChange): readonly string[] {
  if (replaced) return [`Network ${name} was created again with this change.`];
  if (services.length > 0) {
    return [
      `Network ${name} is unchanged, because it carries the published ports of ${listOf(services)}. Remove those ports or services, repeat this command, and deploy them again.`,
    ];
  }
  if (tasks === 0) return [];
  return [`Network ${name} is unchanged, because tasks still run in it. Repeat this command when they have stopped.`];
}
