import {
  ENCRYPTED_OPTION,
  isEncryptedNetwork,
  MTU_OPTION,
  networkDriverScope,
  nodeName,
  type Cluster,
  type Network,
  type NetworkOptionsChange,
  type Node,
} from '../../../api/index.js';
import { isStock, stockManagers } from '../../../specs/node-programs.js';
import { NETWORK_OPTIONS_LABEL } from './labels.js';

export type NetworkOptions = Readonly<Record<string, string>>;

/** The least that IPv6 allows, and the usual size of jumbo frames. */
const MTU_MIN = 1_280;
const MTU_MAX = 9_000;

const KEYS: readonly string[] = [ENCRYPTED_OPTION, MTU_OPTION];

/** Stock engines that number their keys differently from all others, as ranges with both ends. Source: Docker Engine. */
const INCOMPATIBLE_ENGINES = [
  ['25.0.13', '25.0.14'],
  ['28.2.2', '29.2.0'],
] as const;

/** The options that new overlay networks get. A stock leader stores any text in the label, so wrong ones are left out. */
export function defaultNetworkOptions(cluster: Cluster | undefined): NetworkOptions {
  const pairs = (cluster?.spec?.annotations?.labels[NETWORK_OPTIONS_LABEL] ?? '').split(',').map((text) => {
    const [key = '', value = ''] = text.split('=');
    return [key, value] as const;
  });
  return Object.fromEntries(pairs.filter(([key, value]) => valueProblem(key, value) === undefined));
}

export function encryptsByDefault(cluster: Cluster | undefined): boolean {
  return ENCRYPTED_OPTION in defaultNetworkOptions(cluster);
}

/** The overlay networks without encryption. */
export function clearTextNetworks(networks: readonly Network[]): readonly Network[] {
  return networks.filter(
    (network) => networkDriverScope(network.spec?.driverConfig) === 'global' && !isEncryptedNetwork(network),
  );
}

/** Each option as `key` or `key=value`, sorted. */
export function optionTexts(options: NetworkOptions): readonly string[] {
  return Object.entries(options)
    .map(([key, value]) => (value === '' ? key : `${key}=${value}`))
    .sort();
}

/** What is wrong with a change, with the flag of `swarmctl cluster update` that asks for it. */
export function networkOptionsProblem({ set, remove }: NetworkOptionsChange): string | undefined {
  for (const [key, value] of Object.entries(set)) {
    const problem = remove.includes(key) ? 'it is also given to --network-opt-rm' : valueProblem(key, value);
    const [text] = optionTexts({ [key]: value });
    if (problem !== undefined) return `--network-opt: ${JSON.stringify(text)} is not allowed; ${problem}`;
  }
  const unknown = remove.find((key) => !KEYS.includes(key));
  if (unknown === undefined) return undefined;
  return `--network-opt-rm: ${JSON.stringify(unknown)} is not allowed; write ${KEYS.join(' or ')}`;
}

function valueProblem(key: string, value: string): string | undefined {
  if (key === ENCRYPTED_OPTION) {
    if (value === '' || value === 'true') return undefined;
    return `write ${key} without a value; to turn it off: --network-opt-rm ${key}`;
  }
  if (key !== MTU_OPTION) return `write ${ENCRYPTED_OPTION} or ${MTU_OPTION}=BYTES`;
  const isInRange = /^[1-9]\d*$/.test(value) && Number(value) >= MTU_MIN && Number(value) <= MTU_MAX;
  return isInRange ? undefined : `write the MTU of the links between the nodes, from ${MTU_MIN} to ${MTU_MAX}`;
}

/** The nodes that exchange no encrypted packet with the others, each as `name (Docker version)`, sorted. */
export function nodesWithIncompatibleEngine(nodes: readonly Node[]): readonly string[] {
  return nodes
    .filter(isStock)
    .flatMap(({ id, description }) => {
      const [version] = /^\d+\.\d+\.\d+/.exec(description?.engine?.engineVersion ?? '') ?? [];
      return version !== undefined && isIncompatible(version)
        ? `${description?.hostname || id} (Docker ${version})`
        : [];
    })
    .sort();
}

export const INCOMPATIBLE_ENGINE_REMEDY =
  'upgrade Docker there to 29.2.1 or later, run this release of swarmd there, or remove the node';

function isIncompatible(version: string): boolean {
  const rank = (text: string): number => text.split('.').reduce((sum, part) => sum * 1_000 + Number(part), 0);
  return INCOMPATIBLE_ENGINES.some(([first, last]) => rank(first) <= rank(version) && rank(version) <= rank(last));
}

/** The names of the managers that ignore the default options while they lead, sorted. */
export function managersWithoutNetworkOptions(nodes: readonly Node[]): readonly string[] {
  return stockManagers(nodes).map(nodeName).sort();
}
