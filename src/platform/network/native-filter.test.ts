import { expect, it } from 'vitest';

import { readNativeFilter } from './native-filter.js';
import { hasEngineChain, hasUserRules, overridesRules, passInsertion, passSteps } from './pass.js';

const COUNTER = 'counter packets 3 bytes 180';
const [USER, ENGINE] = [`${COUNTER} jump DOCKER-USER`, `${COUNTER} jump DOCKER-FORWARD`];
const OTHER = 'tcp dport { 22, 23 } ct state new accept';
/** Our rule as iptables has written it, and after nft has saved and loaded it. */
const [WRITTEN, LOADED] = [`ct mark 0x53574b ${COUNTER} accept`, `ct mark 0x0053574b ${COUNTER} accept`];

function table(forward: readonly string[], user: readonly string[] = []): string {
  const rules = (list: readonly string[], first: number) =>
    list.map((rule, at) => `\t\t${rule} # handle ${first + at}`);
  return [
    'table ip filter { # handle 4',
    '\tchain INPUT { # handle 1',
    ...rules([WRITTEN], 5),
    '\t}',
    '\tchain FORWARD { # handle 2',
    '\t\ttype filter hook forward priority filter; policy drop;',
    ...rules(forward, 10),
    '\t}',
    '\tchain DOCKER-USER { # handle 3',
    ...rules(user, 20),
    '\t}',
    '}',
  ].join('\n');
}

it.each([WRITTEN, LOADED])('finds our rule in its place among rules of nft: %s', (ours) => {
  const { listed, rules } = readNativeFilter(table([OTHER, USER, ours, ENGINE], [`${COUNTER} return`]));
  expect(passSteps(listed)).toEqual([]);
  expect(rules.map(({ chain, handle }) => `${chain} ${handle}`).join()).toBe(
    'FORWARD 10,FORWARD 11,FORWARD 12,FORWARD 13,DOCKER-USER 20',
  );
  expect([hasEngineChain(listed), overridesRules(listed), hasUserRules(listed)]).toEqual([true, true, false]);
});

it.each([
  { forward: [OTHER, USER, ENGINE], position: 3 },
  { forward: [LOADED, OTHER, USER, ENGINE, WRITTEN], position: 4 },
  { forward: [LOADED, USER], position: 3 },
  { forward: [USER, `ip saddr 192.0.2.1 ${LOADED}`, ENGINE], position: 2 },
])('counts old rules of ours for the position of a new one: $position', ({ forward, position }) => {
  expect(passInsertion(readNativeFilter(table(forward)).listed)).toEqual([
    `-I FORWARD ${position} -m connmark --mark 0x53574b -j ACCEPT`,
  ]);
});
