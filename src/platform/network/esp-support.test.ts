import { execFileSync } from 'node:child_process';

import { expect, it } from 'vitest';

import { ESP_PROBE_SCRIPT, espProbe } from './esp-support.js';

it('the probe for a shell runs the same command as a node does', () => {
  const printed = execFileSync('sh', ['-c', `unshare() { printf '%s\\n' unshare "$@"; }\n${ESP_PROBE_SCRIPT}`]);
  expect(String(printed).trim().split('\n')).toEqual(espProbe(4));
});
