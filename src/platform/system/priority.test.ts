import { afterEach, describe, expect, it, vi } from 'vitest';

import type * as Priority from './priority.js';

const thread = vi.hoisted(() => ({ nice: 0, mayRaise: true }));

vi.mock('node:os', () => ({
  getPriority: () => thread.nice,
  setPriority: (nice: number, ofOtherThread?: number) => {
    if (ofOtherThread !== undefined) return;
    if (nice < thread.nice && !thread.mayRaise) throw new Error('permission denied');
    thread.nice = nice;
  },
}));

/** The module of a program that has just started and asked for priority. */
async function started({ nice = 0, uid = 0, mayRaise = true }): Promise<typeof Priority> {
  Object.assign(thread, { nice, mayRaise });
  vi.spyOn(process, 'getuid').mockReturnValue(uid);
  vi.resetModules();
  const priority = await import('./priority.js');
  priority.raisePriority();
  return priority;
}

describe('the priority of a daemon', () => {
  afterEach(() => vi.restoreAllMocks());

  it.each([
    { how: 'by root', given: {}, own: -10, program: 0 },
    { how: 'by another user', given: { uid: 1000 }, own: 0, program: 0 },
    { how: 'by root without the capability', given: { mayRaise: false }, own: 0, program: 0 },
    { how: 'with a higher nice value', given: { nice: 1 }, own: 1, program: 1 },
    { how: 'with a lower nice value', given: { nice: -10 }, own: -10, program: -10 },
  ])('started $how is $own, and that of its programs $program', async ({ given, own, program }) => {
    const { withUsualPriority } = await started(given);
    expect(thread.nice).toBe(own);
    expect(withUsualPriority(() => thread.nice)).toBe(program);
    expect(thread.nice).toBe(own);
  });

  it('returns after a program that could not be started', async () => {
    const { withUsualPriority } = await started({});
    const start = (): never => {
      throw new Error('argument list too long');
    };
    expect(() => withUsualPriority(start)).toThrow('argument list too long');
    expect(thread.nice).toBe(-10);
  });

  it('stays as the operator has changed it later', async () => {
    const { withUsualPriority } = await started({});
    thread.nice = -3;
    expect(withUsualPriority(() => thread.nice)).toBe(0);
    expect(thread.nice).toBe(-3);
  });
});
