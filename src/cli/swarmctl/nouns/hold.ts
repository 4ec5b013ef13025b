import { setHold } from '../../../features/automation/client/hold.js';
import type { Noun } from '../program.js';

/** Adds `cluster hold` and `cluster release`. */
export function addHold(noun: Noun): void {
  noun.command({ usage: 'hold', description: 'Pause all automation, until release' }, async (session) => {
    const before = await setHold(session, true);
    await session.note(before ? 'It was on hold already.' : 'On hold. To go on: swarmctl cluster release');
  });
  noun.command({ usage: 'release', description: 'Resume automation' }, async (session) => {
    const before = await setHold(session, false);
    await session.note(before ? 'Released.' : 'It was not on hold.');
  });
}
