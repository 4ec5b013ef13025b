import { expect, it } from 'vitest';

import { create, MoveDataResponseSchema } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { moveVolumes } from './volumes.js';

it('warns once that an older leader stops the tasks for the whole copy', async () => {
  const moveData = async function* () {
    for (const message of [{ step: 'checking' }, { step: 'stopping' }, { volumes: ['pg'] }]) {
      yield create(MoveDataResponseSchema, message);
    }
  };
  const steps: string[] = [];
  await moveVolumes({ data: { moveData } } as unknown as Connection, {}, async ({ step }) => void steps.push(step));
  expect(steps).toEqual([expect.stringContaining('stopped for the whole copy'), 'checking', 'stopping']);
});
