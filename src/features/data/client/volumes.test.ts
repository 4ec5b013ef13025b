import { expect, it } from 'vitest';

import { create, MoveDataResponseSchema } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { moveVolumes, type MoveEvent } from './volumes.js';

it('warns once that an older leader stops the tasks for the whole copy', async () => {
  const moveData = async function* () {
    for (const message of [{ step: 'checking' }, { step: 'warning: full' }, { volumes: ['pg'] }]) {
      yield create(MoveDataResponseSchema, message);
    }
  };
  const events: MoveEvent[] = [];
  await moveVolumes({ data: { moveData } } as unknown as Connection, {}, async (event) => void events.push(event));
  expect(events).toMatchObject([
    { kind: 'warning', text: expect.stringContaining('stopped for the whole copy') },
    { kind: 'step', step: 'checking' },
    { kind: 'warning', text: 'full' },
  ]);
});
