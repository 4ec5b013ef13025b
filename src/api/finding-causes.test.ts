import { expect, it } from 'vitest';

import { withoutConsequences } from './finding-causes.js';
import type { Finding } from './finding.js';

function stuck(count: number, why: string): readonly Finding[] {
  return Array.from({ length: count }, (_, at) => {
    const id = `${why}${at}`;
    return {
      id,
      serviceId: id,
      subject: id,
      severity: 'critical',
      code: 'service-down',
      what: `${id} does not run`,
      why,
      action: '',
      steps: [],
      sinceMs: 0,
    };
  });
}

it('lets one service stand for many that fail for the same reason, but lists a few singly', () => {
  const shown = withoutConsequences([...stuck(1_000, 'a'), ...stuck(2, 'b')]);
  expect(shown.map(({ id }) => id)).toEqual(['a0', 'b0', 'b1']);
  expect(shown[0]?.consequences?.slice(-2)).toEqual(['a6 does not run', 'and 993 more']);
});
