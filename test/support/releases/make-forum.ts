import { rmSync, writeFileSync } from 'node:fs';

import { words } from '../engines/docker-cli.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from '../lab/wait.js';
import { BUSYBOX, writeCheckout } from './make-blog.js';
import { CERTIFICATE_DAYS } from './manager-certificate.js';
import type { StackHost } from './stored-stacks.js';

const FORUM = {
  name: 'board',
  services: {
    web: {
      ...BUSYBOX,
      command: words('sleep 99999'),
      environment: { GREETING: '${GREETING}' },
      env_file: 'app.env',
      volumes: ['posts:/posts', '/cache'],
    },
  },
  volumes: { posts: {} },
};

const UNTRACKED = { '.env': 'GREETING=stored\n', 'app.env': 'MAIL_KEY=imported\n' };

/**
 * Adds the stack `forum`, which has taken over the Compose project `board` with its volumes and variables, and the
 * preview `forum-pr-1`. A removed container of the forum has left a stored log, and the history tells of all this.
 */
export async function makeForum(machine: StackHost): Promise<void> {
  const cwd = `${machine.directory}/forum`;
  writeCheckout(cwd, { 'compose.yaml': JSON.stringify(FORUM) });
  for (const [path, text] of Object.entries(UNTRACKED)) writeFileSync(`${cwd}/${path}`, text);
  await machine.inForum(`cluster update --keep-logs ${CERTIFICATE_DAYS}d`);

  await machine.compose('up --detach', 'forum');
  await machine.host.docker.ok(['exec', 'board-web-1', 'sh', '-c', 'echo compose | tee /posts/one /cache/one']);
  await machine.inForum('stack deploy forum --adopt=board --yes');
  await machine.inForum('stack deploy forum-pr-1 --preview 90d --yes --env-file .env --env-file app.env');
  await machine.shell('forum-pr-1_web', 'echo preview >/posts/one');

  await machine.shell('forum_web', 'echo a stored line >/proc/1/fd/1');
  await machine.inForum('stack rm forum');
  const containers = () => machine.host.docker.ok(words('ps --all --quiet --filter name=^forum_web'));
  await waitFor('the removal of the container', async () => (await containers()) === '', HEAVY);
  for (const path of Object.keys(UNTRACKED)) rmSync(`${cwd}/${path}`);
  await machine.inForum('stack deploy forum --yes');
  writeFileSync(`${machine.directory}/history.json`, await machine.inForum('cluster history --json'));
}
