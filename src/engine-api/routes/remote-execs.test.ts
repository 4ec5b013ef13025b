import { describe, expect, it } from 'vitest';

import { SeededRandom } from '../../sim/index.js';
import { RemoteExecs, type RemoteExec } from './remote-execs.js';

const exec = (kind: 'created' | 'starting', requestBytes: number) => ({ state: { kind }, requestBytes }) as RemoteExec;

describe('RemoteExecs', () => {
  it.each([
    [1_024, 100],
    [32, 2 ** 20],
  ])('keeps %i of %i bytes, and forgets the oldest that does not run', (count, bytes) => {
    const execs = new RemoteExecs(new SeededRandom(1));
    const ids = Array.from({ length: count }, (_, at) => execs.add(exec(at === 0 ? 'starting' : 'created', bytes)));
    execs.renew(ids[1] ?? '');
    execs.add(exec('created', bytes));
    expect(ids.filter((id) => execs.get(id) === undefined)).toEqual([ids[2]]);
  });
});
