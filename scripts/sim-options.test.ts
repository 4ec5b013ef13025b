import { describe, expect, it } from 'vitest';

import { SIMULATORS as RUN } from '../test/scenarios/harness/simulators.test-helper.js';
import { HISTORY_CASES } from '../test/scenarios/quorum/history-cases.js';
import { commandOf, HELP, parseOptions, SIMULATORS } from './sim-options.mjs';

const SURROUNDINGS = { nowMs: 1_797_769_009_123, processors: 4 };
const parse = (text: string) => parseOptions(text === '' ? [] : text.split(' '), SURROUNDINGS);

describe('the options of npm run sim', () => {
  it('name the simulators that exist', () => {
    expect(Object.keys(SIMULATORS)).toEqual(Object.keys(RUN));
    for (const name of Object.keys(SIMULATORS)) expect(HELP).toContain(`  ${name} `);
  });

  it('run every case of two histories by default', () => {
    expect(SIMULATORS.histories.seeds).toBe(HISTORY_CASES.length);
  });

  it('take all simulators and new seeds of 32 bits by default', () => {
    const options = parse('');
    expect(options).toMatchObject({ seeds: undefined, processes: 4, only: Object.keys(SIMULATORS), trace: false });
    expect(options.first).toBeGreaterThan(0);
    expect(options.first).toBeLessThan(2 ** 32);
    expect(parseOptions([], { ...SURROUNDINGS, nowMs: SURROUNDINGS.nowMs + 5_000 }).first).not.toBe(options.first);
  });

  it('are repeated by the printed command', () => {
    for (const text of ['', '--seeds 7', '--only gossip,quorum --seeds 1 --trace', '--first 0 --only crowds']) {
      const options = parse(text);
      const again = commandOf(options).replace('npm run sim -- ', '');
      expect(parse(again)).toEqual(options);
    }
  });

  it.each([
    ['--seeds 0', '--seeds: "0" is not allowed; it is a whole number from 1 to 4294967296'],
    ['--seeds many', '--seeds: "many" is not allowed'],
    ['--first 4294967295 --seeds 2', 'it is a whole number from 0 to 4294967294'],
    ['--processes 5', 'it is a whole number from 1 to 4'],
    ['--only quorum,managers', 'there is no simulator "managers"; allowed: quorum, snapshots, histories, scenario,'],
    ['--only=', 'there is no simulator ""; allowed: quorum, snapshots, histories, scenario,'],
    ['--seed 5', "Unknown option '--seed'"],
    ['500', "Unexpected argument '500'"],
  ])('refuse %s and say what is allowed', (text, message) => {
    expect(() => parse(text)).toThrow(message);
  });
});
