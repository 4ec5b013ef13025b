import { globSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { byName } from './results.mjs';

export const PATTERNS = {
  unit: '{src,scripts,test/dialogues,test/scenarios,test/soak}/**/*.test.ts',
  e2e: 'test/e2e/*/*.e2e.test.ts',
  kernel: 'test/kernel/*.test.ts',
  machine: 'test/machine/*.test.ts',
  'record-release': 'test/support/releases/record-release.ts',
  setups: 'test/setups/*.test.ts',
  soak: 'test/soak/soak.ts',
  vm: 'test/vm/*.test.ts',
};

export function filesOf(project) {
  return globSync(PATTERNS[project], { cwd: fileURLToPath(new URL('../..', import.meta.url)) }).sort(byName);
}
