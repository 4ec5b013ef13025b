// How the fields of SwarmKit's messages appear in plain objects. Both directions of the conversion follow these rules.
import type { DescEnumValue, DescField, DescMessage } from '@bufbuild/protobuf';

import { cached } from '../../base/index.js';

/** The fields that we have added to SwarmKit's messages begin here. They belong to features, and are not public. */
const FIRST_OWN_NUMBER = 1_000;

/** Fields that managers never send, or that are not for clients. */
const HIDDEN = new Set([
  'Cluster.networkBootstrapKeys',
  'Cluster.encryptionKeyLamportClock',
  'Cluster.unlockKeys',
  'Cluster.fips',
  'RootCA.caKey',
  'RootRotation.caKey',
  'Network.extra',
  'CreateResourceRequest.kind',
  'MachineUsage.buildCacheBytes',
  'MachineUsage.bootId',
  'MachineUsage.uptimeSeconds',
]);

const RENAMED: Readonly<Record<string, string>> = {
  VXLANUDPPort: 'vxlanUdpPort',
  AccessibilityRequirements: 'accessibilityRequirements',
};

export const DURATION = 'google.protobuf.Duration';
export const TIMESTAMP = 'google.protobuf.Timestamp';
export const ANY = 'google.protobuf.Any';
export const VERSION = 'docker.swarmkit.v1.Version';

/** Marks an `Any` whose bytes are JSON. */
export const JSON_TYPE_URL = 'application/json';

/** A message or a plain object, of which only the schema knows more. */
export type Fields = Record<string, unknown>;

export const publicFields = cached((schema: DescMessage): readonly DescField[] =>
  schema.fields.filter((field) => field.number < FIRST_OWN_NUMBER && !field.deprecated && !HIDDEN.has(keyOf(field))),
);

/** Such as `Cluster.fips`. */
export function keyOf({ parent, localName }: DescField): string {
  return `${parent.name}.${localName}`;
}

export function plainName({ localName, message }: DescField): string {
  return message?.typeName === DURATION ? `${localName}Ms` : (RENAMED[localName] ?? localName);
}

/** The message whose fields stand in place of this one, as `name` and `labels` do for `annotations`. */
export function flattened({ localName, message }: DescField): DescMessage | undefined {
  return localName === 'annotations' || localName === 'meta' ? message : undefined;
}

/** The names of all fields in the plain form of a message. */
export function plainNames(schema: DescMessage): string[] {
  return publicFields(schema).flatMap((field) => {
    const inner = flattened(field);
    return inner === undefined ? plainName(field) : plainNames(inner);
  });
}

/** Such as `on-failure`. */
export function enumName({ localName }: DescEnumValue): string {
  return localName.toLowerCase().replaceAll('_', '-');
}

/** The value of a field, also if it is one of a oneof. */
export function valueIn(message: Fields, { localName, oneof }: DescField): unknown {
  if (oneof === undefined) return message[localName];
  const chosen = message[oneof.localName] as { readonly case?: string; readonly value?: unknown };
  return chosen.case === localName ? chosen.value : undefined;
}

export function mapValues(map: object, convert: (value: unknown, key: string) => unknown): Fields {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, convert(value, key)]));
}
