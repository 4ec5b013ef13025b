import { expect, it, vi } from 'vitest';

import { SILENT_LOGGER, Supervisor } from '../base/index.js';
import { LocalChannel } from '../rpc/index.js';
import { SimClock } from '../sim/index.js';
import { answerRequests } from './manager-requests.js';

it("reports a bug at the end of one feature's session, and ends those of the others", async () => {
  const [clock, life, endOther] = [new SimClock(), new AbortController(), vi.fn<() => void>()];
  const supervisor = new Supervisor({ clock, log: SILENT_LOGGER });
  const fail = (): never => {
    throw new TypeError('a bug');
  };
  const takers = [fail, endOther].map((endSession) => ['usage', { abilities: [], takes: {}, endSession }] as const);
  const answering = answerRequests(new LocalChannel([], () => undefined), takers, life.signal, supervisor);
  await clock.advance(1);
  life.abort();
  await answering;
  expect(endOther).toHaveBeenCalledOnce();
  expect([...supervisor.failures.keys()]).toEqual(['usage']);
});
