import { expect, it } from 'vitest';

import { create, WayResultSchema } from '../../api/index.js';
import { wayFindings } from '../../features/paths/manager/way-rules.js';
import type { Dropped } from './way-trace.js';
import { verdictOn } from './way-verdicts.js';

const gatewayBridge = { id: '', bridge: 'docker_gwbridge', subnet: '172.18.0.0/16', gateway: '172.18.0.1' };
const ENDS = { gatewayBridge, key: 'k', address: '172.18.200.1', port: undefined };
const DROPPED: Dropped = { kind: 'dropped', table: 'inet own', chain: 'forward', visited: ['forward', 'more'] };

function listing(forward: readonly string[], more: readonly string[] = []): string {
  const chain = (name: string, rules: readonly string[]): string =>
    `\tchain ${name} { # handle 1\n${rules.map((rule, at) => `\t\t${rule} # handle ${at}\n`).join('')}\t}\n`;
  const hook = 'type filter hook forward priority filter; policy drop;';
  return `table inet own {\n${chain('forward', [hook, ...forward])}${chain('more', more)}${chain('input', ['tcp dport 22 accept'])}}`;
}

it.each([
  ['ct state established,related accept comment "any port"', 'closed'],
  ['iifname "docker0" oifname != "docker0" accept', 'closed'],
  ['ip saddr 192.0.2.7 drop', 'closed'],
  ['ip saddr 192.0.2.7 accept', 'unknown'],
  ['iifname "eth1" accept', 'unknown'],
  ['tcp dport 443 jump web', 'unknown'],
  ['iifname vmap @zones', 'unknown'],
])('judges a drop by policy after the rule %s as %s', (rule, state) => {
  expect(verdictOn('in', DROPPED, ENDS, listing([rule])).state).toBe(state);
  expect(verdictOn('in', DROPPED, ENDS, listing(['jump more'], [rule])).state).toBe(state);
});

it.each([
  ['counter packets 1 bytes 60 reject with icmp port-unreachable', 'closed'],
  ['iifname "docker_gwbridge" drop', 'unknown'],
])('judges a drop by the rule %s as %s', (rule, state) => {
  for (const named of [rule, 'handle 1']) {
    expect(verdictOn('out', { ...DROPPED, rule: named }, ENDS, listing([rule])).state).toBe(state);
  }
});

it('asks for masquerading unless the operator has turned it off', () => {
  const fate = { kind: 'passed', device: 'eth0', source: ENDS.address, destination: '' } as const;
  expect(verdictOn('out', fate, ENDS, '').state).toBe('closed');
  expect(verdictOn('out', fate, { ...ENDS, gatewayBridge: { ...gatewayBridge, isRouted: true } }, '').state).toBe(
    'open',
  );
});

it('does not take a probe without a trace for an open way', () => {
  expect(verdictOn('in', undefined, ENDS, '').state).toBe('unknown');
});

it('gives the leader each command of a remedy as a step, or one sentence if there are too many', () => {
  const way = create(WayResultSchema, { way: 'out', ...verdictOn('out', DROPPED, ENDS, listing([])) });
  const stepsFor = (result: typeof way) =>
    wayFindings([{ id: 'n', name: 'w1', obstacle: undefined, answer: { ways: [result], bypassesFirewall: false } }])[0]
      ?.steps;
  const insert = ['nft', 'insert', 'rule', 'inet', 'own', 'forward'];
  expect(stepsFor(way)?.slice(0, 2)).toEqual([
    { sentence: 'on w1, run', command: [...insert, 'iifname', 'docker_gwbridge', 'accept'] },
    {
      sentence: 'and',
      command: [...insert, 'oifname', 'docker_gwbridge', 'ct', 'state', 'established,related', 'accept'],
    },
  ]);
  expect(way.remedy).toMatch(/^run nft insert rule inet own forward iifname docker_gwbridge accept, and nft /);
  const sentence = [{ sentence: `on w1, ${way.remedy}` }];
  expect(stepsFor({ ...way, steps: [] })).toEqual(sentence);
  expect(stepsFor({ ...way, steps: Array.from({ length: 99 }, () => way.steps).flat() })).toEqual(sentence);
});
