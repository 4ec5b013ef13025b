import { describe, expect, it } from 'vitest';

import { objectionTo, type GroupChange, type MemberState, type MemberUpdate, type Trial } from './member-rule.js';

interface Member extends MemberState {
  readonly name: string;
  readonly trial: Trial;
}

const KINDS = {
  up: 'healthy',
  starting: 'starting',
  down: 'unhealthy',
  failing: 'unhealthy',
  stopped: 'stopped',
  away: 'without node',
} as const;

/** Such as `up failing:unproven away`. The members are named a, b, c and so on, and each is on a node of its name. */
function groupOf(text: string): readonly Member[] {
  return text.split(' ').map((word, at) => {
    const [state, trial = 'none'] = word.split(':') as [keyof typeof KINDS, Trial?];
    const name = 'abcde'.charAt(at);
    return { name, nodeId: name, kind: KINDS[state], isFailing: state === 'failing', trial };
  });
}

function verdict(members: readonly Member[], change: GroupChange<Member>): string {
  const objection = objectionTo(change, members);
  if (objection === undefined) return 'goes on';
  if (objection.kind === 'missing member') return `waits for ${objection.other.name}`;
  return objection.kind;
}

it.each([
  ['up up up', 1, 'goes on'],
  ['up up', 1, 'goes on'],
  ['up up up', 2, 'no majority'],
  ['up up up up up', 2, 'goes on'],
  ['up up up up away', 2, 'waits for e'],
  ['up up up up away', 1, 'goes on'],
  ['up up away', 1, 'waits for c'],
  ['up up up up stopped', 1, 'waits for e'],
  ['up down up', 2, 'waits for b'],
  ['down down up', 1, 'goes on'],
])('in "%s", a stop of the first %i %s', (group, count, expected) => {
  const members = groupOf(group);
  expect(verdict(members, { stops: members.slice(0, count) })).toBe(expected);
});

it.each([
  ['down up away', 'waits for c'],
  ['away up away', 'waits for c'],
  ['stopped up away', 'goes on'],
  ['down up up', 'goes on'],
])('in "%s", a drain of the first %s', (group, expected) => {
  const members = groupOf(group);
  expect(verdict(members, { stops: members.slice(0, 1), staysStopped: true })).toBe(expected);
});

it.each([
  ['x', 'goes on'],
  ['c', 'shared node'],
  ['x x', 'shared node'],
  ['b a', 'goes on'],
])('stopped members that go to the nodes "%s": %s', (targets, expected) => {
  const members = groupOf('stopped stopped stopped');
  const placements = new Map(targets.split(' ').map((nodeId, at) => [members[at]!, nodeId]));
  expect(verdict(members, { stops: [], placements })).toBe(expected);
});

describe('an update of the first member', () => {
  it.each<[string, Partial<MemberUpdate<Member>>, string]>([
    ['up up:passed up:pending', {}, 'goes on'],
    ['up up:failed up', {}, 'waits for b'],
    ['up up up up away:unproven', {}, 'waits for e'],
    ['down failing:unproven up', { wasHealthy: false }, 'goes on'],
    ['down failing:unproven up', {}, 'waits for b'],
    ['down stopped up', {}, 'waits for b'],
    ['failing stopped up', {}, 'goes on'],
    ['failing starting:unproven up', {}, 'waits for b'],
    ['up failing failing', {}, 'goes on'],
    ['up failing failing', { isRecent: false }, 'waits for b'],
    ['up down down', {}, 'waits for b'],
    ['up failing:pending failing:pending', {}, 'waits for b'],
    ['up failing failing:unproven', {}, 'waits for c'],
    ['up failing:unproven failing:unproven', { goesBack: true }, 'goes on'],
  ])('in "%s" with %j %s', (group, facts, expected) => {
    const members = groupOf(group);
    const trialOn = ({ trial }: Member): Trial => trial;
    const update = { wasHealthy: true, isRecent: true, goesBack: false, trialOn, isFresh: () => false, ...facts };
    expect(verdict(members, { stops: members.slice(0, 1), update })).toBe(expected);
  });
});
