import { expect, it } from 'vitest';

import { needsProgram } from '../../base/needs.test-helper.js';
import { ps, psTimeMs } from './ps.js';

it.each([
  ['0:00.25', 250],
  ['131:02.50', 7_862_500],
  ['01:02:03', 3_723_000],
  ['2-00:00:01', 172_801_000],
])('reads the processor time %s', (text, ms) => expect(psTimeMs(text)).toBe(ms));

it('lists the columns of a process, and nothing for one that does not exist', needsProgram('ps'), () => {
  expect(ps(['-p', `${process.pid}`], ['pid', 'ppid'])).toEqual([[`${process.pid}`, `${process.ppid}`]]);
  expect(ps(['-p', '99999999'], ['pid'])).toEqual([]);
});
