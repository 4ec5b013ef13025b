import { expect, it } from 'vitest';

import { BUSY_DATABASES, busySqlite, startBackupHost } from '../../support/backups/busy-databases.js';
import { StateDisk } from '../../support/chaos/state-disk.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';

const LONG = { timeout: 600_000 };

requires(BUSY_DATABASES)('a node with a nearly full disk', () => {
  const lab = useLab();

  it('backs up a busy database, and exports a file of it', LONG, async () => {
    const directory = lab.makeDirectory();
    const disk = await StateDisk.mount(lab.directory, 'small', directory);
    const host = await startBackupHost(lab, { directory });
    await host.deploy('lite', busySqlite(5, 3), { 'com.swarmkit.backup.pause': '30s' });
    await disk.fill(120 * 2 ** 20);
    await expect
      .poll(() => host.docker.ok(['node', 'inspect', 'self']), { timeout: 180_000, interval: 2_000 })
      .toContain('"com.swarmkit.disk": "full"');
    expect(await host.run('swarmctl data backup --stack lite')).toContain('were paused for');
    expect(await host.run('swarmctl data export lite_data quiet/3 2>/dev/null')).toBe('3');
  });
});
