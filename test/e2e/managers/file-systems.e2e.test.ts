import { describe, expect, it } from 'vitest';

import { runCommand } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';

const TIMEOUT_MS = 600_000;
const NOT_MOUNTED = 77;

/** The mount and its loop device end with the namespace. */
const SCRIPT = `image=$COPY_TEST_DIR/image
truncate -s 1G $image && mkfs.$0 -q $image && mount -o loop $image $COPY_TEST_DIR || exit ${NOT_MOUNTED}
exec "$1" node_modules/vitest/vitest.mjs run --project unit --maxWorkers 1 src/platform/changed-files`;

requires({ root: true })('the copies for backups and moves', () => {
  describe('pass their unit tests', () => {
    const lab = useLab();

    it.for(['ext4', 'xfs', 'btrfs'])('on %s', { timeout: TIMEOUT_MS }, async (type, { skip }) => {
      const env = { PATH: `${process.env['PATH']}:/sbin`, COPY_TEST_DIR: lab.makeDirectory() };
      const args = ['--mount', 'sh', '-c', SCRIPT, type, process.execPath];
      const options = { cwd: `${import.meta.dirname}/../../..`, env, timeoutMs: TIMEOUT_MS };
      const { code, stdout, stderr } = await runCommand('unshare', args, options);
      skip(code === NOT_MOUNTED, `cannot mount ${type}: ${stderr}`);
      expect(code, stdout + stderr).toBe(0);
    });
  });
});
