import { readFileSync } from 'node:fs';

import { ScalarType, type DescField, type DescMessage } from '@bufbuild/protobuf';
import { isWrapperDesc } from '@bufbuild/protobuf/wkt';
import { expect, it } from 'vitest';

import * as api from '../../api/index.js';
import { ANY, DURATION, enumName, flattened, keyOf, plainName, publicFields, TIMESTAMP, VERSION } from './fields.js';

const SOURCE = ['specs.ts', 'types.ts']
  .map((file) => readFileSync(new URL(file, import.meta.url), 'utf8'))
  .join('\n')
  .replace(/\/\*\*[^]*?\*\//g, '');

const SIMPLE = { [DURATION]: 'number', [TIMESTAMP]: 'Date', [VERSION]: 'number', [ANY]: 'unknown' };

/** The fields of an interface and of those that it extends, each with its type. */
function declared(name: string): Record<string, string> {
  if (name === 'Empty') return {};
  const [, head = '', body] = new RegExp(`^export interface ${name}\\b([^{]*)\\{([^]*?)^\\}`, 'm').exec(SOURCE) ?? [];
  if (body === undefined) throw new Error(`there is no interface ${name}`);
  const inherited = (head.match(/Stored|Annotations/g) ?? []).map(declared);
  const own = [...body.matchAll(/^ {2}(\w+)\??:([^]*?);$/gm)].map(([, field, type = '']) => [field, simplified(type)]);
  return Object.assign({}, ...inherited, Object.fromEntries(own)) as Record<string, string>;
}

function simplified(type: string): string {
  const written = type.trim() === 'TaskState' ? (/type TaskState =([^;]*);/.exec(SOURCE)?.[1] ?? '') : type;
  return written
    .replace(/\s+/g, ' ')
    .replace(/^ (\| )?| & \{.*/g, '')
    .replace(/^(?:Labelled|Required)<(\w+)>/, '$1')
    .replace('Uint8Array | string', 'Uint8Array')
    .replace(/^Payload$/, 'unknown');
}

function fieldsOf(schema: DescMessage): DescField[] {
  return publicFields(schema).flatMap((field) => {
    const inner = flattened(field);
    return inner === undefined ? field : fieldsOf(inner);
  });
}

function expectSame(name: string, schema: DescMessage): void {
  const types = declared(name);
  // It is stored in a label.
  if (name === 'Resource') delete types['status'];
  const expected = fieldsOf(schema).map((field) => {
    const item = itemType(field, /(\w+)(\[\]|>)?$/.exec(types[plainName(field)] ?? '')?.[1]);
    const wrapped: Partial<Record<DescField['fieldKind'], string>> = {
      list: `${item}[]`,
      map: `Record<string, ${item}>`,
    };
    return [plainName(field), wrapped[field.fieldKind] ?? item];
  });
  expect(types, name).toEqual(Object.fromEntries(expected));
}

/** @param written the name of the interface, if the field has one as its type. */
function itemType(field: DescField, written: string | undefined): string {
  const { message } = field;
  if (field.enum !== undefined) return field.enum.values.map((value) => `'${enumName(value)}'`).join(' | ');
  if (message === undefined) return keyOf(field) === 'ManagerStatus.raftId' ? 'string' : scalarType(field.scalar);
  if (isWrapperDesc(message)) return scalarType(message.fields[0].scalar);
  if (message.typeName in SIMPLE) return SIMPLE[message.typeName as keyof typeof SIMPLE];
  if (written !== undefined) expectSame(written, message);
  return written ?? message.name;
}

function scalarType(type: ScalarType | undefined): string {
  if (type === ScalarType.STRING) return 'string';
  if (type === ScalarType.BOOL) return 'boolean';
  return type === ScalarType.BYTES ? 'Uint8Array' : 'number';
}

it.each<[string, DescMessage]>([
  ['Service', api.ServiceSchema],
  ['ServiceStatus', api.ListServiceStatusesResponse_ServiceStatusSchema],
  ['Task', api.TaskSchema],
  ['Node', api.NodeSchema],
  ['Network', api.NetworkSchema],
  ['Secret', api.SecretSchema],
  ['Config', api.ConfigSchema],
  ['Volume', api.VolumeSchema],
  ['Cluster', api.ClusterSchema],
  ['KeyRotation', api.KeyRotationSchema],
  ['Extension', api.ExtensionSchema],
  ['ExtensionSpec', api.CreateExtensionRequestSchema],
  ['Resource', api.ResourceSchema],
  ['ResourceSpec', api.CreateResourceRequestSchema],
  ['NodeUsage', api.NodeUsageSchema],
])('declares %s with every field of its message, at every depth', (name, schema) => {
  expectSame(name, schema);
});
