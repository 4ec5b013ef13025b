import { describe, expect, it } from 'vitest';

import { soleMatch } from './text.js';

describe('the sole match', () => {
  it('is found when it occurs once or is repeated, and not when there are different ones', () => {
    expect(soleMatch('use A-1 here', /[A-Z]-\d/)).toBe('A-1');
    expect(soleMatch('A-1 and again A-1', /[A-Z]-\d/)).toBe('A-1');
    expect(soleMatch('A-1 or B-2', /[A-Z]-\d/)).toBeUndefined();
    expect(soleMatch('nothing', /[A-Z]-\d/)).toBeUndefined();
  });
});
