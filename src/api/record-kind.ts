import type { DescMessage, MessageShape } from '@bufbuild/protobuf';
import { AnySchema, type Any } from '@bufbuild/protobuf/wkt';

import { create, fromBinary, toBinary } from './codec/index.js';
import { ResourceSchema, type Resource } from './messages.js';

/** Stores messages of one type as resources of one kind, which stock managers keep too. */
export function recordKind<Schema extends DescMessage>(
  kind: string,
  schema: Schema,
  annotationsOf: (record: MessageShape<Schema>) => { name: string; labels?: Record<string, string> },
) {
  const decoded = new WeakMap<Resource, MessageShape<Schema> | undefined>();
  return {
    /** Without an id. */
    resourceOf: (record: MessageShape<Schema>): Resource =>
      create(ResourceSchema, { kind, annotations: annotationsOf(record), payload: packed(schema, record) }),
    /** Undefined for other resources, and for one that a client has overwritten with something else. */
    recordIn: (resource: Resource): MessageShape<Schema> | undefined => {
      if (resource.kind === kind && !decoded.has(resource)) {
        const record = unpacked(schema, resource);
        decoded.set(resource, record && annotationsOf(record).name === resource.annotations?.name ? record : undefined);
      }
      return decoded.get(resource);
    },
  };
}

export function packed<Schema extends DescMessage>(schema: Schema, record: MessageShape<Schema>): Any {
  return create(AnySchema, { typeUrl: schema.typeName, value: toBinary(schema, record) });
}

/** Undefined if the payload is no such message. */
export function unpacked<Schema extends DescMessage>(
  schema: Schema,
  { payload }: Resource,
): MessageShape<Schema> | undefined {
  try {
    return fromBinary(schema, payload?.value ?? new Uint8Array());
  } catch {
    return undefined;
  }
}

/** For a part of a resource's name whose case matters, because names of resources ignore it. */
export function withCaseKept(text: string): string {
  return text.replace(/[A-Z]/g, '^$&');
}
