import { expect, it } from 'vitest';

import { passRemoval, passSteps } from './pass.js';

const ACCEPT = '-m connmark --mark 0x53574b -j ACCEPT';
const ASK_USER = '-m connmark --mark 0x53574b -j DOCKER-USER';
const [USER, ENGINE, OTHER] = ['-j DOCKER-USER', '-j DOCKER-FORWARD', '-s 192.0.2.1/32 -j DROP'];

const listing = (forward: readonly string[]): string =>
  ['-P FORWARD DROP', '-N DOCKER-USER', ...forward.map((rule) => `-A FORWARD ${rule}`), ''].join('\n');

function after(forward: readonly string[]): readonly string[] {
  const rules = [...forward];
  for (const step of passSteps(listing(forward))) {
    const [, position, rule = ''] = /^-[DI] FORWARD (\d+ )?(.*)/.exec(step) ?? [];
    if (position === undefined) rules.splice(rules.indexOf(rule), 1);
    else rules.splice(Number(position) - 1, 0, rule);
  }
  return rules;
}

it.each([
  { when: 'at first', from: [OTHER, USER, ENGINE], to: [OTHER, USER, ACCEPT, ENGINE] },
  { when: 'while an engine starts', from: [ENGINE, USER, ACCEPT], to: [ASK_USER, ACCEPT, ENGINE, USER] },
  { when: 'after it has started', from: [USER, ASK_USER, ACCEPT, ENGINE], to: [USER, ACCEPT, ENGINE] },
  { when: 'without the jump to their chain', from: [ACCEPT], to: [ASK_USER, ACCEPT] },
  { when: 'after a restore has doubled it', from: [ACCEPT, USER, ACCEPT], to: [USER, ACCEPT] },
])("puts its rule between the operator's and the engine's $when", ({ from, to }) => {
  expect(after(from)).toEqual(to);
  expect(passSteps(listing(to))).toEqual([]);
});

it('needs no chain of the engine', () => {
  expect(passSteps('-P FORWARD DROP\n')).toEqual([`-I FORWARD 1 ${ACCEPT}`]);
});

it("removes its own rule, but none of the operator's that use the mark", () => {
  const listed = `-A FORWARD ${ACCEPT}\n-A FORWARD -m connmark --mark 0x53574b -j LOG\n-A DOCKER-USER ${ACCEPT}\n`;
  expect(passRemoval(listed)).toEqual([`-D FORWARD ${ACCEPT}`]);
});
