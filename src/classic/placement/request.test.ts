import { describe, expect, it } from 'vitest';

import {
  hasNodeConstraint,
  isRescheduled,
  readBuildPlacement,
  readPlacement,
  withConstraint,
  withImageAffinity,
  withOsTypes,
} from './request.js';

const LABEL = 'com.docker.swarm';
const read = (config: Readonly<Record<string, unknown>>, hostConfig = {}) =>
  readPlacement('web', { Image: 'nginx', ...config }, hostConfig);

describe('readPlacement', () => {
  it('moves rules from the environment into labels, after those already there', () => {
    const request = read({
      Env: [
        'A=b',
        'constraint:node==n1',
        'affinity:image==redis',
        'whitelist:node==n1|n2',
        'reschedule:on-node-failure',
      ],
      Labels: { own: 'x', [`${LABEL}.constraints`]: '["storage==ssd"]' },
    });
    expect(request).toMatchObject({
      name: 'web',
      constraints: ['storage==ssd', 'node==n1'],
      affinities: ['image==redis'],
      whitelists: ['node==n1|n2'],
    });
    expect(request.config).toEqual({
      Image: 'nginx',
      Env: ['A=b'],
      Labels: {
        own: 'x',
        [`${LABEL}.constraints`]: '["storage==ssd","node==n1"]',
        [`${LABEL}.affinities`]: '["image==redis"]',
        [`${LABEL}.whitelists`]: '["node==n1|n2"]',
        [`${LABEL}.reschedule-policies`]: '["on-node-failure"]',
      },
    });
  });

  it('reads the same rules from its own output', () => {
    const first = read({ Env: ['constraint:node!=~n1', 'reschedule:off'] });
    expect(readPlacement('web', first.config, first.hostConfig)).toEqual(first);
  });

  it('leaves other variables alone, also those with a colon', () => {
    const Env = ['URL=http://a:80', 'constraint=x', 'PATH=/a:/b', 'toString:x'];
    expect(read({ Env }).config['Env']).toEqual(Env);
  });

  it('checks expressions only when a place is chosen', () => {
    expect(read({ Env: ['constraint:nonsense'] }).constraints).toEqual(['nonsense']);
  });

  it.each([
    [['reschedule:zzz'], 'invalid reschedule policy: zzz'],
    [['reschedule:off', 'reschedule:on-node-failure'], 'too many reschedule policies'],
  ])('refuses %j', (Env, message) => {
    expect(() => read({ Env })).toThrow(message);
  });

  it.each(['node==n1', "['node==n1']", '["a",1]', '{}'])('refuses the label %s, and shows how to write it', (text) => {
    expect(() => read({ Labels: { [`${LABEL}.constraints`]: text } })).toThrow('such as ["node==n1"]');
  });

  it('moves the limits of old clients into HostConfig', () => {
    const request = read({ Memory: 5, CpuShares: 2, Cpuset: '0', MemorySwap: 0 }, { Memory: 0, MemorySwap: 7 });
    expect(request.hostConfig).toEqual({ Memory: 5, MemorySwap: 7, CpuShares: 2, CpusetCpus: '0' });
    expect(request.config).toEqual({ Image: 'nginx', Labels: {} });
  });
});

it('reads build arguments, and leaves unset ones unset', () => {
  const { request, buildArgs } = readBuildPlacement(
    { 'constraint:storage': '=disk', 'constraint:node!': 'n1', VERSION: '1', HTTP_PROXY: null },
    { Memory: 5 },
  );
  expect(request).toMatchObject({ constraints: ['storage==disk', 'node!=n1'], hostConfig: { Memory: 5 } });
  expect(buildArgs).toEqual({ VERSION: '1', HTTP_PROXY: null });
});

describe('rules that creation adds', () => {
  const plain = read({});

  it('keeps a constraint in the labels', () => {
    const request = withConstraint(plain, 'node==~n1');
    expect(request.constraints).toEqual(['node==~n1']);
    expect(request.config['Labels']).toEqual({ [`${LABEL}.constraints`]: '["node==~n1"]' });
  });

  it.each([
    [['linux'], ['ostype==linux']],
    [['windows', 'linux', 'linux'], ['ostype==/(linux)|(windows)/']],
    [[], []],
  ])('for the operating systems %j', (osTypes, constraints) => {
    expect(withOsTypes(plain, osTypes).constraints).toEqual(constraints);
  });

  it('leaves an operating system that was asked for', () => {
    const request = withConstraint(plain, 'ostype==windows');
    expect(withOsTypes(request, ['linux'])).toBe(request);
  });

  it.each([
    ['nginx', 'image==nginx:latest'],
    ['host:5000/nginx', 'image==host:5000/nginx:latest'],
    ['nginx:1.19', 'image==nginx:1.19'],
    ['nginx@sha256:01', 'image==nginx@sha256:01'],
    ['06a1f75304ba', 'image==06a1f75304ba'],
  ])('for the image %s, not in the labels', (Image, affinity) => {
    const request = withImageAffinity(read({ Image }));
    expect(request.affinities).toEqual([affinity]);
    expect(request.config['Labels']).toEqual({});
  });

  it.each([
    ['node==n1', true],
    ['node==~n1', false],
    ['node!=n1', false],
    ['storage==ssd', false],
  ])('%s names engines: %s', (constraint, expected) => {
    expect(hasNodeConstraint(withConstraint(plain, constraint))).toBe(expected);
  });
});

it.each([
  ['["on-node-failure"]', true],
  ['["off"]', false],
  ['on-node-failure', false],
])('a container with the policies %s is rescheduled: %s', (text, expected) => {
  expect(isRescheduled({ Labels: { [`${LABEL}.reschedule-policies`]: text } })).toBe(expected);
});
