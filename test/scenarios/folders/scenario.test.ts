import { expect, it } from 'vitest';

import { NEEDS_OTHER_USERS } from '../../../src/base/needs.test-helper.js';
import { MemoryStage } from './memory-stage.js';
import { runFolders } from './scenario.js';

const FIRST = Number(process.env['SIM_SEED'] ?? 1);
const COUNT = Number(process.env['FOLDER_SEEDS'] ?? (process.env['SIM_SEED'] === undefined ? 12 : 1));

it.each(Array.from({ length: COUNT }, (_, at) => FIRST + at))(
  'nothing that the application wrote is lost, and it reads the committed settings (seed %i)',
  NEEDS_OTHER_USERS,
  async (seed) => {
    using stage = await MemoryStage.open();
    expect(await runFolders(stage, seed, 10)).toContain('  + ./app.ini');
  },
);
