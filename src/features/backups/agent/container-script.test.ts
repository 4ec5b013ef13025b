import { expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { pipeScripts, type ContainerScript } from './container-script.js';

/** Pipes these pieces of output into a reader that ends after so many. */
async function piped(pieces: readonly string[], takenMax = Infinity) {
  const taken: string[] = [];
  let [given, aheadMax] = [0, 0];
  const source: ContainerScript['container'] = {
    async *access() {
      for (const piece of pieces) {
        aheadMax = Math.max(aheadMax, ++given - taken.length);
        yield { case: 'data', value: Buffer.from(piece) };
      }
    },
  };
  const sink: ContainerScript['container'] = {
    async *access(_action, input) {
      for await (const part of input) {
        if (part.case !== 'data' || taken.push(Buffer.from(part.value).toString()) >= takenMax) break;
      }
      yield { case: 'exitCode', value: 0 };
    },
  };
  const outcome = await pipeScripts({ container: source, script: '' }, { container: sink, script: '' }, 'END', NEVER);
  return { code: outcome.source.code, data: taken.join(''), given, aheadMax };
}

it.each([[['rowsEND000']], [['r', 'owsE', 'ND0', '00']]])(
  'passes all but the mark, in the pieces %j',
  async (pieces) => {
    expect(await piped(pieces)).toMatchObject({ code: 0, data: 'rows' });
  },
);

it('takes neither a failure nor output that was cut off for a dump', async () => {
  expect((await piped(['rowsEND003'])).code).toBe(3);
  expect((await piped(['rows', 'END00'])).code).toBeUndefined();
  expect((await piped(['aEND000', 'and more rows'])).code).toBeUndefined();
});

it('reads no faster than the reader, and no further', async () => {
  const { code, given, aheadMax } = await piped([...Array<string>(1_000).fill('many rows'), 'END000'], 100);
  expect([code, given < 103, aheadMax < 3]).toEqual([undefined, true, true]);
});

it('ends without any output, although the engine loses the end of an empty input', async () => {
  const printing = (text: string): ContainerScript => ({
    script: '',
    container: {
      async *access(action, input) {
        yield { case: 'data', value: Buffer.from(text) };
        if (action.case === 'exec' && action.value.takesInput) {
          for await (const part of input) if (part.case === 'data') break;
        }
        yield { case: 'exitCode', value: 0 };
      },
    },
  });
  const outcome = await pipeScripts(printing('END003'), printing(''), 'END', NEVER);
  expect(outcome).toMatchObject({ source: { code: 3 }, sink: { code: 0 }, bytes: 0 });
});
