import { isDeepStrictEqual } from 'node:util';

import {
  ENCRYPTED_OPTION,
  MTU_OPTION,
  mtuOf,
  networkDriverScope,
  networkName,
  OVERLAY_DRIVER,
  PlannedStep_Action,
  PlannedStep_Cause,
  stackOf,
  type IPAMConfig,
  type Network,
  type NetworkSpec,
} from '../../../api/index.js';
import { formatSubnet, parseSubnet, refusal, subnetContains } from '../../../base/index.js';
import { createNetwork, relabelNetwork } from '../../../manager/control-api/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { defaultNetworkOptions } from '../../encryption/model/index.js';
import type { WriteResult, Writer } from './deps.js';
import { difference, unusedName } from './fixed-settings.js';

const { NONE, CREATE, UPDATE } = PlannedStep_Action;

/** The driver options that a network may have got from the swarm's default options rather than from the user's file. */
const DEFAULTABLE: readonly string[] = [ENCRYPTED_OPTION, MTU_OPTION];

/**
 * Creates a declared network, or updates its labels. Any other change is refused, because the nodes have already set
 * the network up with its stored spec.
 */
export function writeNetwork(
  tx: WriteTransaction,
  spec: NetworkSpec,
  { stack, context, permits }: Writer,
): WriteResult {
  const [old] = tx.find('network', by.name(spec.annotations?.name ?? ''));
  if (old === undefined || stackOf(old.spec) !== stack) {
    permits?.change('network', undefined, spec);
    checkSubnetsFree(tx, createNetwork(tx, context, spec));
    return { action: CREATE };
  }
  const obstacle = networkObstacle(tx, old, spec);
  if (obstacle !== undefined) throw refusal(obstacle);
  const warning = keptOptions(tx, old, spec);
  if (hasSameLabels(old, spec)) return { action: NONE, warning };
  permits?.change('network', old, spec);
  relabelNetwork(tx, old, spec);
  return { action: UPDATE, cause: PlannedStep_Cause.NEW_LABELS, warning };
}

export function hasSameLabels(old: Network, spec: NetworkSpec): boolean {
  return isDeepStrictEqual({ ...old.spec?.annotations?.labels }, { ...spec.annotations?.labels });
}

/**
 * Why an existing network cannot be changed to the declared spec, with advice. Undefined if at most its labels differ.
 */
export function networkObstacle(tx: ReadTransaction, old: Network, spec: NetworkSpec): string | undefined {
  const driverOf = (one: NetworkSpec | undefined) => one?.driverConfig?.name.toLowerCase() || OVERLAY_DRIVER;
  const differences = [
    ...difference('driver', driverOf(spec), driverOf(old.spec)),
    ...difference('internal', spec.internal, old.spec?.internal),
    ...difference('attachable', spec.attachable, old.spec?.attachable),
    ...difference('enable_ipv6', spec.ipv6Enabled, old.spec?.ipv6Enabled),
    ...difference('ingress', spec.ingress, old.spec?.ingress),
    ...difference('config_from', spec.configFrom.value, old.spec?.configFrom.value),
    ...optionDifferences(old, spec),
    ...subnetDifferences(old, spec),
  ];
  if (differences.length === 0) return undefined;
  const name = unusedName(networkName(old), (one) => tx.find('network', by.name(one)).length > 0);
  const subnet = takenSubnet(spec, old) === undefined ? '' : ' and another subnet';
  return (
    `${differences.join('; ')}, and a network cannot change: to move its services to a new network, give it ` +
    `"name: ${name}"${subnet}; to keep this one, write it as it is in the swarm`
  );
}

function optionDifferences(old: Network, spec: NetworkSpec): readonly string[] {
  const given = spec.driverConfig?.options ?? {};
  const stored = old.spec?.driverConfig?.options ?? {};
  const actual: Readonly<Record<string, string>> = {
    [MTU_OPTION]: `${mtuOf(old)}`,
    ...old.driverState?.options,
    ...stored,
  };
  // The option `encrypted` turns encryption on whatever its value is, so only its presence is compared.
  const meaning = (key: string, value: string | undefined) =>
    key === ENCRYPTED_OPTION && value !== undefined ? 'set' : value;
  const keys = new Set([...Object.keys(given), ...Object.keys(stored).filter((key) => !DEFAULTABLE.includes(key))]);
  return [...keys]
    .sort()
    .flatMap((key) => difference(`driver_opts.${key}`, meaning(key, given[key]), meaning(key, actual[key])));
}

/**
 * Warns if the network has encryption or an MTU that neither the file nor the swarm's defaults ask for any more. It is
 * only a warning, because the option may come from an earlier default, so that the file has not changed at all.
 */
function keptOptions(tx: ReadTransaction, old: Network, spec: NetworkSpec): string | undefined {
  const wanted = { ...defaultNetworkOptions(tx.find('cluster', by.all())[0]), ...spec.driverConfig?.options };
  const stored = old.spec?.driverConfig?.options ?? {};
  const kept = DEFAULTABLE.filter((key) => key in stored && !(key in wanted));
  if (kept.length === 0) return undefined;
  const options = kept.map((key) => `${key}: ${JSON.stringify(stored[key])}`).join(', ');
  return `it keeps ${options}, because a network cannot change: write that under driver_opts, or give it another name`;
}

/**
 * Returns a sentence if the declared subnets differ from the network's. A subnet or gateway that the file does not give
 * matches whatever the allocator has chosen, even though stock Docker's allocator writes its choice into the stored
 * spec.
 */
function subnetDifferences(old: Network, spec: NetworkSpec): readonly string[] {
  const given = spec.ipam?.configs ?? [];
  if (given.length === 0) return [];
  const actual = subnetsOf(old);
  const fits = (wanted: IPAMConfig, config: IPAMConfig): boolean =>
    canonical(wanted.subnet) === canonical(config.subnet) &&
    wanted.range === config.range &&
    ['', config.gateway].includes(wanted.gateway);
  const isSame =
    given.every((wanted) => actual.some((config) => fits(wanted, config))) &&
    given.length >= (old.spec?.ipam?.configs.length ?? 0);
  const text = (configs: readonly IPAMConfig[], hasGateways: boolean): string =>
    configs
      .map(({ subnet, range, gateway }) =>
        [subnet, range && `range ${range}`, hasGateways && gateway && `gateway ${gateway}`].filter(Boolean).join(' '),
      )
      .join(' and ');
  const hasGateways = given.some(({ gateway }) => gateway !== '');
  return isSame ? [] : difference('ipam.config', text(given, hasGateways), text(actual, hasGateways) || undefined);
}

/**
 * Refuses a subnet that overlaps with another network's. The allocator would give such a network no addresses, and its
 * tasks would wait forever.
 */
function checkSubnetsFree(tx: ReadTransaction, { id, spec }: Network): void {
  if (spec?.ipam === undefined || networkDriverScope(spec.driverConfig) !== 'global') return;
  for (const other of tx.find('network', by.all())) {
    const mayOverlap = other.id !== id && networkDriverScope(other.spec?.driverConfig) === 'global';
    const subnet = mayOverlap ? takenSubnet(spec, other) : undefined;
    if (subnet === undefined) continue;
    throw refusal(`ipam.config: subnet ${subnet} overlaps with network ${networkName(other)}: choose another, or none`);
  }
}

/**
 * The first subnet of the spec that overlaps with the other network. A subnet with an `ip_range` does not count,
 * because networks may share a subnet by using ranges of it.
 */
function takenSubnet(spec: NetworkSpec, other: Network): string | undefined {
  const overlap = (one: string, another: string): boolean => {
    const a = parseSubnet(one);
    const b = parseSubnet(another);
    return a !== undefined && b !== undefined && (subnetContains(a, b.address) || subnetContains(b, a.address));
  };
  const isTaken = ({ subnet, range }: IPAMConfig): boolean =>
    range === '' && subnetsOf(other).some((config) => overlap(subnet, config.subnet));
  return spec.ipam?.configs.find(isTaken)?.subnet;
}

function subnetsOf({ ipam, spec }: Network): readonly IPAMConfig[] {
  return (ipam?.configs.length ? ipam : spec?.ipam)?.configs ?? [];
}

function canonical(text: string): string {
  const subnet = parseSubnet(text);
  return subnet === undefined ? text : formatSubnet(subnet);
}
