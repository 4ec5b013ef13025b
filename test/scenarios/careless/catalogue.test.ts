import { describe, expect, it } from 'vitest';

import { SeededRandom } from '../../../src/sim/index.js';
import { BACKUP_MOVES } from '../takeovers/backup-moves.js';
import { STACK_MOVES } from '../takeovers/stack-moves.js';
import { TAKEOVER_MOVES } from '../takeovers/takeover-moves.js';
import { handOf, HANDS, MOVES } from './catalogue.js';
import { FLAG_REASONS } from './flag-reasons.js';
import { READING, REASONS } from './reasons.js';
import { remediesIn } from './remedies.js';
import { COMMANDS, flagsOf, KEYS, ROUTES } from './tables.js';

describe('the moves of the careless user', () => {
  const flags = COMMANDS.filter((command) => !READING.includes(command)).flatMap(flagsOf);
  const all = [...COMMANDS, ...flags, ...ROUTES, ...KEYS];
  const covered = [...MOVES, ...TAKEOVER_MOVES, ...STACK_MOVES, ...BACKUP_MOVES].flatMap(({ covers }) => covers);
  const excused = [...Object.values(REASONS), ...Object.values(FLAG_REASONS)].flat();
  const isLeftOut = (one: string): boolean => !covered.includes(one) && !excused.includes(one);

  it('cover every command, writing route and Compose key that has no reason in reasons.ts', () => {
    expect([...COMMANDS, ...ROUTES, ...KEYS].filter(isLeftOut)).toEqual([]);
  });

  it('cover every flag of a writing command that has no reason in reasons.ts or flag-reasons.ts', () => {
    expect(flags.filter(isLeftOut)).toEqual([]);
  });

  it('and the reasons name only what exists', () => {
    expect([...covered, ...excused].filter((one) => !all.includes(one))).toEqual([]);
  });

  it('cover nothing that has a reason', () => {
    expect(excused.filter((one) => covered.includes(one))).toEqual([]);
  });

  it.each([1, 21])('are each dealt once to the twenty seeds from %i', (first) => {
    const hands = Array.from({ length: HANDS }, (_, at) => handOf(first + at, (seed) => new SeededRandom(seed)));
    const names = hands.flat().map(({ name }) => name);
    expect(names.sort()).toEqual([...new Set(MOVES.map(({ name }) => name))].sort());
  });
});

describe('the remedies in a message', () => {
  it.each([
    [
      'first run docker service rm shop0_db0, which keeps it',
      [{ kind: 'docker', args: ['service', 'rm', 'shop0_db0'] }],
    ],
    ["swarmctl node activate 'w1' brings it back", [{ kind: 'swarmctl', args: ['node', 'activate', 'w1'] }]],
    ['see swarmctl task why db0.1, or swarmctl data move pg0 --to NODE', []],
    ['swarmctl: refused: add --prune', [{ kind: 'flag', flag: '--prune' }]],
    ['declare it with external: true', [{ kind: 'edit', edits: { volume: { external: true } } }]],
  ])('%s', (text, remedies) => {
    expect(remediesIn(text)).toEqual(remedies);
  });
});
