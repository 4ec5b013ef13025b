import { setHold } from '../../../features/automation/client/hold.js';
import type { Noun } from '../program.js';

/** Adds `cluster hold` and `cluster release`. */
export function addHold(noun: Noun): void {
  noun.command({ usage: 'hold', description: 'Pause all automation until cluster release' }, async (session) => {
    const before = await setHold(session, true);
    await session.report.note(before ? 'It was already on hold.' : 'On hold. To resume: swarmctl cluster release');
  });
  noun.command({ usage: 'release', description: 'Resume automation' }, async (session) => {
    const before = await setHold(session, false);
    await session.report.note(before ? 'Released.' : 'It was not on hold.');
  });
}
