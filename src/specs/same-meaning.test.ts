import type { MessageInitShape } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { create, ServiceSpecSchema, type ContainerSpecSchema } from '../api/index.js';
import { haveSameMeaning } from './same-meaning.js';

type Container = MessageInitShape<typeof ContainerSpecSchema>;

const spec = (value: Container) => create(ServiceSpecSchema, { task: { runtime: { case: 'container', value } } });
const mounts = [{ target: '/z' }, { target: '/a' }];

it.each<[Container, Container, boolean]>([
  [{ image: 'docker.io/library/busybox' }, { image: 'busybox:latest' }, true],
  [{ mounts }, { mounts: mounts.toReversed() }, true],
  [{}, { privileges: {}, stopGracePeriod: { nanos: 0 } }, false],
  [{}, { privileges: {} }, true],
  [{ image: 'busybox' }, { image: 'busybox:1' }, false],
  [{ args: ['a', 'b'] }, { args: ['b', 'a'] }, false],
])('%j and %j mean the same: %s', (one, other, isSame) => {
  expect(haveSameMeaning(spec(one), spec(other))).toBe(isSame);
});
