import {
  create,
  ENCRYPTED_OPTION,
  isEncryptedNetwork,
  isIngressNetwork,
  nameOf,
  NetworkOptionsChangeSchema,
  type Cluster,
  type IngressChange,
  type Network,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { changeNetworkOptions, type NetworkOptionsEvent } from '../../../features/encryption/client/network-options.js';
import {
  clearTextNetworks,
  defaultNetworkOptions,
  encryptsByDefault,
  managersWithoutNetworkOptions,
  optionTexts,
} from '../../../features/encryption/model/index.js';
import { stockManagersWords } from '../../../specs/node-programs.js';
import type { Session } from '../session.js';
import { parseOptions } from '../values/pairs.js';

export interface NetworkOptionFlags {
  /** Each is `KEY` or `KEY=VALUE`. */
  readonly networkOpt?: readonly string[];
  readonly networkOptRm?: readonly string[];
}

export async function setNetworkOptions(session: Session, flags: NetworkOptionFlags): Promise<Cluster> {
  const set = parseOptions('--network-opt', flags.networkOpt ?? []);
  const change = create(NetworkOptionsChangeSchema, { set, remove: [...(flags.networkOptRm ?? [])] });
  return changeNetworkOptions(session, change, async (event) =>
    session.report.note(await networkOptionsText(session, event)),
  );
}

/** Tells the user also what stays as it was. */
export async function networkOptionsText(session: Session, event: NetworkOptionsEvent): Promise<string> {
  if (event.kind === 'ingress in use') return `Waiting for the last tasks in network ${event.ingress.name} to stop.`;
  return (await changeLines(session, event)).join('\n');
}

async function changeLines(
  { control, call }: Session,
  { cluster, ingress, change }: NetworkOptionsEvent & { kind: 'options changed' },
): Promise<readonly string[]> {
  const options = optionTexts(defaultNetworkOptions(cluster));
  const [{ nodes }, { networks }] = await Promise.all([control.listNodes({}, call), control.listNetworks({}, call)]);
  const kept = change.remove.includes(ENCRYPTED_OPTION) ? stillEncrypted(networks) : [];
  if (options.length === 0) {
    return [
      'New overlay networks get no default options. Existing ones keep theirs.',
      ...ingressLines(ingress),
      ...kept,
    ];
  }
  const stock = managersWithoutNetworkOptions(nodes);
  const lines = [`New overlay networks get: ${options.join(', ')}.`, ...ingressLines(ingress)];
  if (stock.length > 0) {
    lines.push(`warning: ${stockManagersWords(stock)}. While such a manager leads, new networks get none of this.`);
  }
  if (!encryptsByDefault(cluster)) return [...lines, ...kept];
  const clear = clearTextNetworks(networks).map(nameOf);
  if (clear.length > 0) lines.push(`Still unencrypted: ${listOf(clear)}. For the steps: swarmctl cluster doctor`);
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
