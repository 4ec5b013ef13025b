import { expect, it } from 'vitest';

import { parseRecoveryFile } from './recovery-file.js';

it('reads its own lines in every form of a restic.env, and keeps them out of the keys that workers get', () => {
  const text = `RESTIC_PASSWORD=p\r\nSWARMKIT_CLUSTER = c # old\r\nSWARMKIT_IMAGE="i"\r\nexport SWARMKIT_KEY='k'\r\n`;
  const file = { keys: 'RESTIC_PASSWORD=p', clusterId: 'c', image: 'i', backupKey: 'k' };
  expect(parseRecoveryFile(Buffer.from(text), 'f')).toEqual(file);
});
