import { spawnSync } from 'node:child_process';

import { expect, it } from 'vitest';

const REPLAYED = process.env['SIM_SEED'];
const SEEDS = REPLAYED === undefined ? (process.env['SIM_SEEDS'] ?? '1') : '1';

// Only the bundle of `npm run sim` has the fault points.
it('runs tasks, keeps data, reports and recovers while random functions of features throw', () => {
  const command = `scripts/sim.mjs --only bugs --processes 1 --first ${REPLAYED ?? 1} --seeds ${SEEDS}`;
  const { status, stdout, stderr } = spawnSync(process.execPath, command.split(' '), { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
});
