import {
  create,
  DEFAULT_IPAM_DRIVER,
  DriverSchema,
  IPAMConfigSchema,
  IPAMOptionsSchema,
  isIngressNetwork,
  NetworkSpecSchema,
  type IPAMConfig,
  type IPAMOptions,
  type Network,
  type NetworkSpec,
} from '../../api/index.js';
import type { JsonObject } from '../http/index.js';
import { timeText } from './codec.js';
import { annotations, driver, objectHeader } from './common.js';

/** A network as part of a task's attachments. */
export function networkToJson(network: Network): Record<string, unknown> {
  const { spec } = network;
  return {
    ...objectHeader(network.id, network.meta),
    Spec: {
      ...annotations.toJson(spec?.annotations),
      ...(spec?.driverConfig === undefined ? {} : { DriverConfiguration: driver.toJson(spec.driverConfig) }),
      ...(spec?.ipv6Enabled === true ? { IPv6Enabled: true } : {}),
      ...(spec?.internal === true ? { Internal: true } : {}),
      ...(spec?.attachable === true ? { Attachable: true } : {}),
      ...(isIngressNetwork(network) ? { Ingress: true } : {}),
      ...(spec?.ipam === undefined ? {} : { IPAMOptions: ipamToJson(spec.ipam) }),
      Scope: 'swarm',
    },
    ...(network.driverState === undefined ? {} : { DriverState: driver.toJson(network.driverState) }),
    ...(network.ipam === undefined ? {} : { IPAMOptions: ipamToJson(network.ipam) }),
  };
}

function ipamToJson(options: IPAMOptions): Record<string, unknown> {
  return {
    ...(options.driver === undefined ? {} : { Driver: driver.toJson(options.driver) }),
    ...(options.configs.length === 0 ? {} : { Configs: options.configs.map(ipamConfigToJson) }),
  };
}

function ipamConfigToJson({ subnet, range, gateway }: IPAMConfig): Record<string, unknown> {
  return {
    ...(subnet === '' ? {} : { Subnet: subnet }),
    ...(range === '' ? {} : { Range: range }),
    ...(gateway === '' ? {} : { Gateway: gateway }),
  };
}

/** A swarm network as `/networks` shows it. */
export function networkResourceToJson(network: Network): Record<string, unknown> {
  const { spec } = network;
  return {
    Name: spec?.annotations?.name ?? '',
    Id: network.id,
    Created: timeText(network.meta?.createdAt),
    Scope: 'swarm',
    Driver: network.driverState?.name ?? '',
    EnableIPv4: true,
    EnableIPv6: spec?.ipv6Enabled ?? false,
    IPAM: {
      Driver: network.ipam?.driver?.name ?? '',
      Options: orNull(network.ipam?.driver?.options),
      Config: (network.ipam?.configs ?? []).map(({ subnet, range, gateway }) => ({
        Subnet: subnet,
        ...(range === '' ? {} : { IPRange: range }),
        Gateway: gateway,
      })),
    },
    Internal: spec?.internal ?? false,
    Attachable: spec?.attachable ?? false,
    Ingress: isIngressNetwork(network),
    ConfigFrom: { Network: spec?.configFrom.case === 'network' ? spec.configFrom.value : '' },
    ConfigOnly: false,
    Containers: null,
    Options: orNull(network.driverState?.options),
    Labels: orNull(spec?.annotations?.labels),
  };
}

/** Prints an empty map as null. */
function orNull(map: Readonly<Record<string, string>> | undefined): Readonly<Record<string, string>> | null {
  return map === undefined || Object.keys(map).length === 0 ? null : map;
}

/** The network spec in the body of a create request. */
export function networkSpecFromJson(json: JsonObject): NetworkSpec {
  const ipam = json.object('IPAM');
  const configFrom = json.object('ConfigFrom')?.string('Network') ?? '';
  return create(NetworkSpecSchema, {
    annotations: annotations.fromJson(json),
    driverConfig: create(DriverSchema, { name: json.string('Driver'), options: json.stringMap('Options') }),
    ipv6Enabled: json.boolean('EnableIPv6'),
    internal: json.boolean('Internal'),
    attachable: json.boolean('Attachable'),
    ingress: json.boolean('Ingress'),
    ...(ipam === undefined ? {} : { ipam: ipamFromJson(ipam) }),
    ...(configFrom === '' ? {} : { configFrom: { case: 'network', value: configFrom } }),
  });
}

function ipamFromJson(json: JsonObject): IPAMOptions {
  const name = json.string('Driver');
  return create(IPAMOptionsSchema, {
    driver: create(DriverSchema, {
      name: name === '' ? DEFAULT_IPAM_DRIVER : name,
      options: json.stringMap('Options'),
    }),
    configs: json.objects('Config').map((config) =>
      create(IPAMConfigSchema, {
        subnet: config.string('Subnet'),
        range: config.string('IPRange'),
        gateway: config.string('Gateway'),
        reserved: config.stringMap('AuxiliaryAddresses'),
      }),
    ),
  });
}
