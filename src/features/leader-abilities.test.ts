import { expect, it } from 'vitest';

import { Control } from '../api/index.js';
import { Code, NEVER, SwarmError } from '../base/index.js';
import { bindService, createClient, LocalChannel } from '../rpc/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../specs/abilities.js';
import { OLDEST_LEVEL } from '../specs/oldest-release.js';
import { explainAwaitedUpgrade } from './leader-abilities.js';

/** The first manager leads. One without a level runs stock Docker. */
function explainAmong(managers: readonly (readonly number[])[], code: Code = Code.UNIMPLEMENTED): Promise<never> {
  const nodes = managers.map((levels, at) => ({
    managerStatus: { leader: at === 0 },
    description: { hostname: `m${at + 1}`, engine: { labels: abilityLabels(levels) } },
  }));
  const channel = new LocalChannel([bindService(Control, { listNodes: async () => ({ nodes }) })], () => undefined);
  const connection = { control: createClient(Control, channel), call: { signal: NEVER } };
  return explainAwaitedUpgrade(connection, 'fly')(new SwarmError(code, 'as it was'));
}

it('names the managers that await their upgrade when a new call is unknown', async () => {
  await expect(explainAmong([[OLDEST_LEVEL], [PROTOCOL_LEVEL], [OLDEST_LEVEL]])).rejects.toThrow(
    'cannot fly until its managers are upgraded: run swarmctl node upgrade for m1, m3',
  );
});

it('blames stock Docker if that leads', async () => {
  await expect(explainAmong([[], [OLDEST_LEVEL]])).rejects.toThrow('runs stock Docker, which cannot fly');
});

it('leaves other errors as they are', async () => {
  await expect(explainAmong([[OLDEST_LEVEL]], Code.UNAVAILABLE)).rejects.toThrow('as it was');
});
