import { expect } from 'vitest';

import { words } from '../engines/docker-cli.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from '../lab/wait.js';
import { BACKUP, BUSYBOX, writeCheckout } from './make-blog.js';
import type { StackHost } from './stored-stacks.js';

const WIKI = {
  services: {
    web: {
      ...BUSYBOX,
      command: words('httpd -f -h /site -p 8000'),
      volumes: ['./site:/site', 'pages:/pages'],
      secrets: ['users'],
      deploy: { labels: { 'com.swarmkit.host': 'wiki.example.test:8000', 'com.swarmkit.host.auth': 'users' } },
    },
  },
  volumes: { pages: { labels: { ...BACKUP, 'com.swarmkit.backup.pause': '30s' } } },
  secrets: { users: { file: 'users' } },
};

const FILES = {
  'compose.yaml': JSON.stringify(WIKI),
  users: 'ann:tea\n',
  'site/index.html': 'private page\n',
  'site/replaced.ini': 'sent\n',
  'site/emptied.ini': 'sent\n',
};

const KEEP_WRITING = 'while sleep 0.1; do echo again; done >/pages/busy 2>&1 & echo $!';

/**
 * Adds the stack `wiki`. It has basic auth, a conflict that the project has won and one that the service has won, a
 * backup that has paused the service, and a restore test of that backup.
 */
export async function makeWiki(machine: StackHost): Promise<void> {
  const cwd = `${machine.directory}/wiki`;
  writeCheckout(cwd, FILES);
  await machine.inWiki('stack deploy wiki --yes');
  await machine.shell('wiki_web', 'echo written | tee /site/replaced.ini /site/emptied.ini; echo once >/pages/quiet');
  writeCheckout(cwd, { 'site/replaced.ini': 'changed\n', 'site/emptied.ini': '' });
  await machine.inWiki('stack deploy wiki --yes');
  await waitFor('the ordered certificate', () => machine.page('wiki.example.test', 'root.pem'), HEAVY);

  const writer = await machine.shell('wiki_web', KEEP_WRITING);
  expect(await machine.inWiki('data backup wiki_pages')).toContain('were paused for');
  await machine.shell('wiki_web', `kill ${writer}; rm /pages/*; echo later >/pages/later`);
  await machine.inWiki('data restore wiki_pages --test');
}
