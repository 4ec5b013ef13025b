import { create, equals, fromBinary, toBinary } from '@bufbuild/protobuf';
import { WireType } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { arbitraryMessage } from '../api/arbitrary-message.test-helper.js';
import {
  ConfigSchema,
  encodedLength,
  SecretSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
  timestampFromMs,
} from '../api/index.js';
import { encodeObject } from './encode.test-helper.js';
import { deepFreeze } from './freeze.js';

/** A field that a newer program may have written. */
const UNKNOWN = { no: 999, wireType: WireType.Varint, data: new Uint8Array([7]) };
const SPEC = { annotations: { name: 'name', labels: { a: 'b' } }, data: new Uint8Array(5_000).fill(5) };

describe('an encoded config', () => {
  it('decodes to the same message as one from the general encoder', () => {
    fc.assert(
      fc.property(arbitraryMessage(ConfigSchema), (config) => {
        const expected = fromBinary(ConfigSchema, toBinary(ConfigSchema, config));
        expect(equals(ConfigSchema, fromBinary(ConfigSchema, encodeObject('config', config)), expected)).toBe(true);
      }),
    );
  });

  it('keeps its payload, and unknown fields of itself and its spec', () => {
    const config = create(ConfigSchema, { id: 'one', spec: SPEC });
    config.$unknown = [UNKNOWN];
    if (config.spec !== undefined) config.spec.$unknown = [UNKNOWN];
    const found = fromBinary(ConfigSchema, encodeObject('config', config));
    expect(found.spec?.data).toEqual(SPEC.data);
    expect([found.$unknown, found.spec?.$unknown]).toEqual([[UNKNOWN], [UNKNOWN]]);
  });
});

describe('an encoded secret', () => {
  it('decodes to the same message as one from the general encoder', () => {
    fc.assert(
      fc.property(arbitraryMessage(SecretSchema), (secret) => {
        const expected = fromBinary(SecretSchema, toBinary(SecretSchema, secret));
        expect(equals(SecretSchema, fromBinary(SecretSchema, encodeObject('secret', secret)), expected)).toBe(true);
      }),
    );
  });
});

it('the size of a service is that of the general encoder, also if its specs are frozen', () => {
  fc.assert(
    fc.property(arbitraryMessage(ServiceSchema), (service) => {
      const expected = toBinary(ServiceSchema, service).length;
      expect(encodedLength(ServiceSchema, service)).toBe(expected);
      deepFreeze(service.spec);
      expect([encodedLength(ServiceSchema, service), encodedLength(ServiceSchema, service)]).toEqual([
        expected,
        expected,
      ]);
    }),
  );
});

describe('an encoded task', () => {
  it('decodes to the same message as one from the general encoder', () => {
    fc.assert(
      fc.property(arbitraryMessage(TaskSchema), (task) => {
        const expected = fromBinary(TaskSchema, toBinary(TaskSchema, task));
        expect(equals(TaskSchema, fromBinary(TaskSchema, encodeObject('task', task)), expected)).toBe(true);
      }),
    );
  });

  it('keeps unknown fields of its status and of the messages inside', () => {
    const container = { containerId: 'c', pid: 7, exitCode: -1 };
    const status = {
      state: TaskState.FAILED,
      timestamp: timestampFromMs(1_500),
      runtimeStatus: { case: 'container', value: container },
    } as const;
    const task = create(TaskSchema, { id: 'one', status });
    if (task.status?.timestamp !== undefined) task.status.timestamp.$unknown = [UNKNOWN];
    if (task.status?.runtimeStatus.value !== undefined) task.status.runtimeStatus.value.$unknown = [UNKNOWN];
    expect(fromBinary(TaskSchema, encodeObject('task', task))).toEqual(task);
    if (task.status !== undefined) task.status.$unknown = [UNKNOWN];
    expect(fromBinary(TaskSchema, encodeObject('task', task))).toEqual(task);
  });
});
