import { expect, it } from 'vitest';

import { balancerRules } from './rules.js';

function destinationsFor(backends: readonly string[]): readonly string[] | undefined {
  const services = [{ virtualAddress: '10.0.0.2', backends }];
  const ports = [{ protocol: 'tcp', port: 8080, targets: backends.map((address) => ({ address, port: 80 })) }] as const;
  const { chains } = balancerRules({ isInternal: false, balancer: '10.0.0.3', services, ports, endpoints: backends });
  return chains.find(({ name }) => name === 'services')?.rules.map((rule) => rule.replace(/.* to /, ''));
}

it('leads a connection to the first task if a map has no answer', () => {
  expect(destinationsFor(['10.0.0.5', '10.0.0.6'])).toEqual([
    'numgen inc mod 2 map { 0 : 10.0.0.5, 1 : 10.0.0.6 }',
    'numgen inc mod 2 map { 0 : 10.0.0.5 . 80, 1 : 10.0.0.6 . 80 }',
    '10.0.0.5',
    '10.0.0.5:80',
  ]);
});

it('needs no map for a single task', () => {
  expect(destinationsFor(['10.0.0.5'])).toEqual(['10.0.0.5', '10.0.0.5:80']);
});
