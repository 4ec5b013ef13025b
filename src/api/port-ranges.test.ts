import { expect, it } from 'vitest';

import { create, PortConfig_Protocol, PortConfigSchema, portRanges } from './index.js';

function ports(published: number, target: number, length: number, protocol = PortConfig_Protocol.TCP) {
  return Array.from({ length }, (_, at) =>
    create(PortConfigSchema, { publishedPort: published && published + at, targetPort: target + at, protocol }),
  );
}

it.each([
  ['a range', ports(49_152, 49_152, 16_384), ['49152-65535:49152-65535']],
  ['a range that the swarm chooses', ports(0, 100, 5), ['any:100-104']],
  ['a few neighbours', ports(8080, 80, 2), ['8080:80', '8081:81']],
  ['a change of protocol', [...ports(1, 1, 5), ...ports(6, 6, 1, PortConfig_Protocol.UDP)], ['1-5:1-5', '6:6']],
  ['a gap in the targets', [...ports(1, 1, 5), ...ports(6, 7, 5)], ['1-5:1-5', '6-10:7-11']],
])('shows %s', (_, given, expected) => {
  expect(portRanges(given).map(({ published, target }) => `${published}:${target}`)).toEqual(expected);
});
