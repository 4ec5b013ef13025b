import { cpSync, readFileSync, writeFileSync } from 'node:fs';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { NEEDS_PRIVILEGES } from '../../../src/base/needs.test-helper.js';
import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab, type Lab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { dump, dumpInside } from '../../support/lab/rafttool.js';
import { RESTIC } from '../../support/releases/make-stacks.js';
import { CopiesSwarm, releasesWithCopies } from '../../support/releases/stored-copies.js';
import { historyIn } from '../../support/releases/stored-history.js';
import { recordedReleases, withoutCorrections } from '../../support/releases/releases.js';
import { differences, storedObjects, type StoredObjects } from '../../support/releases/stored-objects.js';
import { hasBlog, hasForum, hasWiki, releasesWithStacks, StackHost } from '../../support/releases/stored-stacks.js';
import { runningTasks, unpackState, type UnpackedState } from '../../support/releases/stored-state.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { runningTasks as tasksOf } from '../../support/lab/swarm.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const RESTORED_ADDR = '127.0.0.94:24794';

/** Kinds of objects in a manager's log and snapshots, and the pattern for their recorded names. */
const KINDS = ['node', 'service', 'network', 'secret', 'config', 'volume', 'extension', 'resource'];
const SHOWN = /^node |^swarmctl (?!cluster)/;

/**
 * Changes that lose nothing. The state of a stack's current revision follows its new tasks, and a volume's node is out
 * of reach until it has connected again. A node announces the protocol level of the program that it runs now.
 */
const NOT_STORED =
  /^(.*com\.swarmkit\.(stack\.(state|unproven)|can\.protocol)|data \S+\.(isUnavailable|sizeNote|copies)):/;

/**
 * The proxy needs a moment after the start, and its request counters are only in memory. A certificate is renewed when
 * its date has come.
 */
const OF_THE_MOMENT =
  /^(proxy status\S*\.(isCurrent|traefikVersion|problem|recent\S*|countersNote)|certificate ls\S+\.(nextOrderAt|lastError)):/;

const SLOW = { timeoutMs: 90_000 };

interface Task {
  readonly ID: string;
  readonly Status: { readonly State: string };
}

interface ServiceState {
  readonly UpdateStatus?: { readonly State: string };
}

/** Missing and changed values of the selected objects, one per line. Empty if nothing is lost. */
function lost(before: StoredObjects, now: StoredObjects, isMeant: (name: string) => boolean): string {
  const names = Object.keys(before).filter(isMeant);
  const changes = names.flatMap((name) => differences(before[name], now[name], name));
  return withoutCorrections(changes.filter((line) => !NOT_STORED.test(line) && !OF_THE_MOMENT.test(line))).join('\n');
}

async function unlock(manager: Swarmd, UnlockKey: string): Promise<void> {
  expect(await manager.swarmState()).toBe('locked');
  await manager.engine.json('POST', '/swarm/unlock', { body: { UnlockKey } });
  await waitFor(`${manager.program.name} to be active`, async () => (await manager.swarmState()) === 'active');
}

requires({ cli: true })('what users stored with an earlier release', () => {
  describe.each(recordedReleases())('%s', (release) => {
    const lab = useLab();
    const manager = lab.swarmd('manager', { args: ['--label', 'rack=7'] });
    const worker = lab.swarmd('worker', { args: ['--generic-node-resources', 'gpu=a,gpu=b'] });
    let stored: UnpackedState;
    let docker: DockerCli;

    beforeAll(async () => {
      stored = await unpackState(lab, release);
      cpSync(`${stored.directory}/manager`, manager.stateDir, { recursive: true });
      cpSync(`${stored.directory}/worker`, worker.stateDir, { recursive: true });
      docker = lab.cli(installedClis()[0]?.path ?? '', manager);
    });

    it('is shown by swarm-rafttool', async () => {
      const stateDir = `${stored.directory}/manager`;
      await expect(dumpInside(stateDir, 'dump-wal')).rejects.toThrow('node is locked, and needs a valid unlock key');
      const unlocked = ['--unlock-key', stored.unlockKey];
      const entries = (await dump(stateDir, ...unlocked, 'dump-wal')) as readonly { readonly index: number }[];
      expect(entries.map(({ index }) => index)).toEqual(entries.map((_entry, at) => (entries[0]?.index ?? 0) + at));
      const shown = new Map<string, readonly unknown[]>();
      for (const kind of KINDS) shown.set(kind, await dumpInside(stateDir, ...unlocked, 'dump-object', kind));
      const ids = new Set([...shown.values()].flat().map((object) => (object as { readonly id: string }).id));
      // The last objects may not be marked as committed yet.
      const missing = stored.backedUp.filter((name) => {
        const { id, ID } = stored.objects[name] as { readonly id?: string; readonly ID?: string };
        return SHOWN.test(name) && !ids.has(id ?? ID ?? '');
      });
      expect(missing).toEqual([]);
      expect(JSON.stringify(shown.get('secret'))).not.toContain('data');
      const onlyWeb = ['dump-object', 'service', '--name', 'web', '--redact'];
      const [web, ...others] = await dumpInside(stateDir, ...unlocked, ...onlyWeb);
      expect(others).toEqual([]);
      expect(web).toMatchObject({ spec: { annotations: { name: 'web' }, task: { container: { env: 'REDACTED' } } } });
    });

    it('opens only with its unlock key, and every object is unchanged', async () => {
      await manager.start();
      expect(await manager.swarmState()).toBe('locked');
      const wrong = { UnlockKey: stored.unlockKey.replace(/.{6}$/, 'AAAAAA') };
      expect((await manager.engine.request('POST', '/swarm/unlock', { body: wrong })).status).toBe(401);
      await unlock(manager, stored.unlockKey);
      const now = await storedObjects(manager, stored.extensionId);
      expect(lost(stored.objects, now, (name) => !name.startsWith('task '))).toBe('');
      const isHistory = (name: string): boolean =>
        name.startsWith('task ') && (stored.objects[name] as { readonly State: string }).State === 'complete';
      expect(lost(stored.objects, now, isHistory)).toBe('');
    });

    // The tasks of `web` have a host name, which only root can give to a process.
    it('replaces the tasks that ended when their machine stopped', NEEDS_PRIVILEGES, async () => {
      await worker.startActive();
      await waitFor(
        'as many running tasks as before',
        async () => lost(stored.running, await runningTasks(manager), () => true) === '',
        SLOW,
      ).catch(async (cause: unknown) => {
        const tasks = await manager.engine.json<readonly { Status: { Err?: string } }[]>('GET', '/tasks');
        const errors = new Set(tasks.flatMap(({ Status }) => Status.Err ?? []));
        throw new Error(`tasks do not run: ${[...errors].join('; ')}`, { cause });
      });
      const ran = Object.entries(stored.objects).flatMap(([name, object]) =>
        (object as { readonly State?: string }).State === 'running' ? [name.replace('task ', '')] : [],
      );
      expect(ran).not.toEqual([]);
      // An agent that has lost its database would restart these tasks.
      await waitFor('the tasks of before to be failed', async () => {
        const tasks = await manager.engine.json<readonly Task[]>('GET', '/tasks');
        return tasks.every(({ ID, Status }) => !ran.includes(ID) || Status.State === 'failed');
      });
    });

    it('provides secrets and configs to tasks unchanged', async () => {
      const flags = words(
        `--detach --name reader --mode replicated-job --secret password --secret largest --config site`,
      );
      const read = 'cd "$SWARM_SECRETS_DIR" && cat password largest "$SWARM_CONFIGS_DIR/site" | sha256sum';
      await docker.ok(['service', 'create', ...flags, 'busybox:1', 'sh', '-c', read]);
      await waitFor('the digest', async () => (await docker.ok(['service', 'logs', 'reader'])).includes(stored.digest));
    });

    it('can roll a service back to its previous version', NEEDS_PRIVILEGES, async () => {
      const { Spec, PreviousSpec } = stored.objects['service web'] as Readonly<Record<string, unknown>>;
      expect(PreviousSpec).not.toEqual(Spec);
      await docker.ok(words('service rollback --detach web'));
      await waitFor(
        'the end of the rollback',
        async () => {
          const { UpdateStatus } = await manager.engine.json<ServiceState>('GET', '/services/web');
          return UpdateStatus?.State === 'rollback_completed';
        },
        SLOW,
      );
      expect(
        differences(
          PreviousSpec,
          (await manager.engine.json<StoredObjects>('GET', '/services/web?insertDefaults=1'))['Spec'],
          'web',
        ),
      ).toEqual([]);
    });

    it('is unchanged after the present version restarts', async () => {
      const before = await storedObjects(manager, stored.extensionId);
      await manager.stop();
      await manager.start();
      await unlock(manager, stored.unlockKey);
      const changes = lost(
        before,
        await storedObjects(manager, stored.extensionId),
        (name) => !name.startsWith('task '),
      );
      expect(changes).toBe('');
    });

    it('is restored from its backup at another address', async () => {
      await Promise.all([manager.stop(), worker.stop()]);
      const { directory, unlockKey, extensionId, objects, backedUp } = stored;
      const backup = `${directory}/backup`;
      await swarmctl(manager, ['cluster', 'backup', '--check', backup, '--key-file', `${backup}.key`]);
      const restore = ['--restore', backup, '--restore-key-file', `${backup}.key`];
      const at = ['--listen-remote-api', RESTORED_ADDR, '--advertise-remote-api', RESTORED_ADDR];
      const restored = lab.swarmd('restored', { args: [...restore, ...at] });
      await restored.start();
      await unlock(restored, unlockKey);
      // The old manager is now a worker that does not answer.
      const isMeant = (name: string): boolean => backedUp.includes(name) && !/^task |^node manager$/.test(name);
      expect(lost(objects, await storedObjects(restored, extensionId), isMeant)).toBe('');
    });
  });
});

const STACKS = { ...MACHINES, newestClients: true, https: true, restic: true, redis: true, postgres: true };

requires(STACKS)('the stacks of an earlier release', () => {
  for (const release of releasesWithStacks()) {
    describe(release, () => {
      const lab = useLab();
      let machine: StackHost;
      let stored: StoredObjects;

      beforeAll(async () => {
        machine = await StackHost.start(lab);
        stored = await machine.open(release);
      });

      afterAll(() => machine[Symbol.dispose]());

      const database = async () => (await tasksOf(machine.host.docker, 'shop_db')).map(({ ID }) => ID);

      it('run again on their volumes', async () => {
        const reads = async (command: string, text: string) =>
          waitFor(command, async () => (await machine.swarmctl(`task exec ${command}`)).includes(text), SLOW);
        await reads('shop_db.1 cat /var/lib/postgresql/data/committed', 'sesame');
        await reads('shop_web.1 env', 'VERSION=1');
        await reads('plain_app.1 ls /notes', 'one');
      });

      it('have their revisions, deployments, recorded volumes, last backups and routes', async () => {
        expect(stored).toMatchObject({
          'stack follow shop': { number: 3, origin: 'ROLLBACK', state: 'SUCCEEDED' },
          'stack follow broken': { state: 'FAILED' },
          'data shop_uploads': { backupJob: 'shop_uploads-backup', backedUpAt: expect.any(String) },
        });
        expect(lost(stored, await machine.objects(), () => true)).toBe('');
      });

      // The swarm is still on hold, so the date decides nothing.
      if (hasBlog(release)) testBlog(lab, () => machine, release);
      if (hasWiki(release)) testWiki(() => machine);
      if (hasForum(release)) testForum(() => machine);

      it('keep their database running through a deployment of the same project, and a rollback', async () => {
        await machine.swarmctl('cluster release');
        const before = await waitFor('the database', async () => (await database())[0], SLOW);
        await machine.forgetImages('shop');
        expect(await machine.swarmctl('stack deploy shop --yes --verbose')).toMatch(
          /service shop_web: changes\n.*label com.docker.stack.image.content.*\n {2}1 task stays as it is/,
        );
        await machine.swarmctl('stack rollback shop --to 2 --yes');
        expect(await machine.swarmctl('task exec shop_web.1 env')).toContain('VERSION=2');
        expect(await database()).toEqual([before]);
      });

      it('can run their backup job', async () => {
        // The recorded stand-in for restic prints no list of snapshots, which a backup must read before it removes any.
        writeFileSync(`${machine.directory}/shop/restic`, RESTIC);
        await machine.swarmctl('stack deploy shop --yes');
        await machine.swarmctl('data backup shop_uploads');
        const volumes = await machine.objectsOf('data');
        expect(lost(stored, volumes, (name) => name === 'data shop_uploads')).toContain('backedUpAt');
      });
    });
  }
});

/** By old copy: its standing and its cause. `makeCopies` says what each of them really holds. */
const OLD_COPIES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  // Its stamps have no fingerprints, so only what a restore has replaced can be proved.
  '0.13.0': {
    'attic_assigned on m1': 'UNKNOWN UNKNOWN',
    'attic_changed on m1': 'UNKNOWN UNKNOWN',
    'attic_folder.uploads on m1': 'UNKNOWN UNKNOWN',
    'attic_lost on m1': 'UNKNOWN UNKNOWN',
    'attic_lost on w3': 'OWN_WRITES RESTORE',
    'attic_moved on m1': 'UNKNOWN UNKNOWN',
    'attic_replaced on w2': 'UNKNOWN UNKNOWN',
    'attic_restored.swarmkit-old on m1': 'OWN_WRITES RESTORE',
  },
  '0.14.0': {
    'attic_assigned on m1': 'UNKNOWN UNKNOWN',
    'attic_changed on m1': 'OWN_WRITES OTHER_WRITER',
    'attic_folder.uploads on m1': 'UNKNOWN MOVE',
    'attic_lost on m1': 'UNKNOWN MOVE',
    'attic_lost on w3': 'OWN_WRITES RESTORE',
    'attic_moved on m1': 'UNKNOWN MOVE',
    'attic_replaced on w2': 'UNKNOWN MOVE',
    'attic_replaced.swarmkit-old on m1': 'UNKNOWN SET_ASIDE',
    'attic_restored.swarmkit-old on m1': 'OWN_WRITES RESTORE',
    'board-web-1.swarmkit-old on m1': 'UNKNOWN SET_ASIDE',
    group_spread: 'UNKNOWN UNKNOWN',
  },
  '0.15.0': {
    'attic_assigned on m1': 'OWN_WRITES ASSIGN',
    'attic_changed on m1': 'OWN_WRITES OTHER_WRITER',
    'attic_folder.uploads on m1': 'CONTAINED MOVE',
    'attic_lost on m1': 'CONTAINED MOVE',
    'attic_lost on w3': 'OWN_WRITES RESTORE',
    'attic_moved on m1': 'CONTAINED MOVE',
    'attic_replaced on w2': 'CONTAINED MOVE',
    'attic_replaced.swarmkit-old on m1': 'UNKNOWN MOVE',
    'attic_restored.swarmkit-old on m1': 'OWN_WRITES RESTORE',
    'board-web-1.swarmkit-old on m1': 'UNKNOWN SET_ASIDE',
    group_spread: 'OWN_WRITES SCALING',
  },
};

requires(STACKS)('the old copies of an earlier release', () => {
  describe.each(releasesWithCopies())('%s', (release) => {
    const lab = useLab();

    it('get the standing that can be proved, and a prune deletes no other writes', {
      timeout: 400_000,
    }, async () => {
      using swarm = await CopiesSwarm.start(lab);
      await swarm.open(release);
      await swarm.renewFingerprints('m1', ['attic_moved', 'attic_lost', 'attic_folder.uploads']);
      await swarm.renewFingerprints('w2', ['attic_replaced']);
      const expected = OLD_COPIES[release] ?? {};
      await expect.poll(() => swarm.oldCopies(), { timeout: SLOW.timeoutMs }).toEqual(expected);

      const pruned = await swarm.swarmctl('data prune --yes');
      const deleted = [...pruned.matchAll(/^deleted (\S+ on \S+)/gm)].map(([, title = '']) => title);
      const contained = Object.keys(expected).filter((title) => expected[title]?.startsWith('CONTAINED'));
      expect(deleted).toEqual(contained.filter((title) => !title.includes('folder')));
      expect(await swarm.inVolume('m1', 'attic_changed', 'cat /data/own')).toBe('own');
      expect(await swarm.inVolume('m1', 'attic_assigned', 'cat /data/first')).toBe('first');
    });
  });
});

function testBlog(lab: Lab, machine: () => StackHost, release: string): void {
  const shell = (service: string, script: string) => waitFor(service, () => machine().shell(service, script), SLOW);
  const written = () => shell('blog_web', 'cd /site && echo $(cat options.ini posts.db upload /app.ini)');
  const WRITTEN = 'written written written written';

  it('have the files that were sent, and those that their services wrote', async () => {
    expect(await written()).toBe(WRITTEN);
    expect(await shell('blog_web', 'cat /conf/web.conf /themes/*')).toBe('sent\nsent');
    expect(await shell('blog_web', 'stat -c %u /site /site/* /app.ini | uniq')).toBe('1000');
  });

  it('run a sidecar in the network of its owner, with the same folder', async () => {
    expect(await shell('blog_sidecar', 'wget -qO- 127.0.0.1:8000; cat /site/upload')).toBe('second page\nwritten');
  });

  it.each([
    ['an ordered certificate', 'blog.example.test', 'root.pem'],
    ["the user's own certificate", 'own.example.test', 'own.pem'],
  ])('serve a route with %s', async (_what, name, root) => {
    await waitFor(name, async () => (await machine().page(name, root)) === 'second page\n', SLOW);
  });

  it('can undo their restore, and load its dump again', async () => {
    expect(await shell('blog_redis', 'redis-cli get key')).toBe('dumped');
    await machine().inBlog('data restore blog_keys --undo --yes');
    expect(await shell('blog_redis', 'redis-cli get key')).toBe('replaced');
    await machine().inBlog('data restore blog_keys --yes');
    expect(await shell('blog_redis', 'redis-cli get key')).toBe('dumped');
  });

  it('keep their tasks when the same folders are sent again', async () => {
    const containers = () => machine().host.docker.ok(words('ps --quiet --filter name=^blog_[a-z]+.1.'));
    await machine().forgetImages('blog');
    // Its archives do not say which files git tracks, so the first deployment sends them again.
    if (release === '0.11.0') await machine().inBlog('stack deploy blog --yes');
    const before = await containers();
    expect(before.split('\n')).toHaveLength(4);
    await machine().inBlog('stack deploy blog --yes');
    expect([await containers(), await written()]).toEqual([before, WRITTEN]);
  });

  it('take a changed setting and an earlier one, and keep what their services wrote', async () => {
    writeFileSync(`${machine().directory}/blog/site/index.html`, 'third page\n');
    await machine().inBlog('stack deploy blog --yes');
    expect([await shell('blog_web', 'cat /site/index.html'), await written()]).toEqual(['third page', WRITTEN]);
    await machine().inBlog('stack rollback blog --to 1 --yes');
    expect([await shell('blog_web', 'cat /site/index.html'), await written()]).toEqual(['first page', WRITTEN]);
  });

  it("restore a folder and the dump of the user's own command, and dump again", async () => {
    await shell('blog_web', 'rm /site/upload');
    await shell('blog_notes', 'echo later >/notes/all');
    await machine().inBlog('data restore blog_folder.site blog_notes --yes');
    expect([await written(), await shell('blog_notes', 'cat /notes/all')]).toEqual([WRITTEN, 'dumped']);
    await machine().inBlog('data backup blog_notes');
    expect((await machine().inBlog('data snapshots blog_notes')).match(/ dump /g)).toHaveLength(2);
  });

  it('load the dump of a PostgreSQL whose volume is gone', async () => {
    await importPostgres('postgres:17', lab.makeDirectory(), [machine().host.docker]);
    await machine().inBlog('stack deploy ledger --yes --file ledger.yaml');
    await machine().inBlog('data restore ledger_rows --yes');
    expect(await shell('ledger_db', 'psql -Atc "TABLE entries"')).toBe('dumped');
  });
}

function testWiki(machine: () => StackHost): void {
  const shell = (script: string) => waitFor('wiki_web', () => machine().shell('wiki_web', script), SLOW);

  it('ask for the password of their site', async () => {
    const page = (login?: string) => machine().page('wiki.example.test', 'root.pem', login);
    await waitFor('the private page', async () => (await page('ann:tea')) === 'private page\n', SLOW);
    for (const login of [undefined, 'ann:coffee']) expect(await page(login)).toBe('401 Unauthorized\n');
  });

  it('keep the task of a site with a password and conflicts when its project is deployed again', async () => {
    const container = () => machine().host.docker.ok(words('ps --quiet --filter name=^wiki_web.1.'));
    const before = await container();
    await machine().forgetImages('wiki');
    expect(await machine().inWiki('stack deploy wiki --yes')).toContain('stack conflicts wiki');
    expect(await container()).toBe(before);
  });

  it('can take the versions that their conflicts have kept aside', async () => {
    const read = () => shell('cat /site/replaced.ini /site/emptied.ini');
    expect(await read()).toBe('changed\nwritten');
    const conflicts = JSON.parse(await machine().inWiki('stack conflicts wiki --json')) as readonly {
      readonly id: string;
    }[];
    expect(conflicts).toHaveLength(2);
    await machine().inWiki(`stack conflicts wiki ${conflicts.map(({ id }) => `--take ${id}`).join(' ')}`);
    expect(await read()).toBe('written');
  });

  it('know their restore test, and restore both parts of a backup that has paused their service', async () => {
    expect((await machine().objects())['data wiki_pages']).toMatchObject({
      backupTest: { restoredAt: expect.any(String) },
    });
    expect(await shell('ls /pages')).toBe('later');
    await machine().inWiki('data restore wiki_pages --yes');
    expect(await shell('cd /pages && echo * $(cat quiet) $(uniq busy)')).toBe('busy quiet once again');
  });
}

function testForum(machine: () => StackHost): void {
  const shell = (service: string, script: string) => waitFor(service, () => machine().shell(service, script), SLOW);
  const read = () => shell('forum_web', 'echo $(cat /posts/one /cache/one) $GREETING $MAIL_KEY');
  const ADOPTED = 'compose compose stored imported';

  it('have the volumes and variables of a project that they took over, also after another deployment', async () => {
    expect(await read()).toBe(ADOPTED);
    const container = () => machine().host.docker.ok(words('ps --quiet --filter name=^forum_web.1.'));
    const before = await container();
    await machine().forgetImages('forum');
    await machine().inForum('stack deploy forum --yes');
    expect([await container(), await read()]).toEqual([before, ADOPTED]);
  });

  it('find the log of a container that is gone', async () => {
    expect(await machine().inForum('stack logs forum --grep stored')).toContain('a stored line');
  });

  it('have their history', async () => {
    const { directory } = machine();
    const listed = JSON.parse(readFileSync(`${directory}/history.json`, 'utf8')) as readonly {
      readonly what: string;
    }[];
    const texts = listed.map(({ what }) => what).filter((what) => what.includes('forum'));
    expect(texts.join()).toContain('deployment of forum succeeded');
    expect(await historyIn(`${directory}/state/swarm`)).toEqual(expect.arrayContaining(texts));
  });

  it('run a preview on its own volume, and remove only that', async () => {
    expect(await shell('forum-pr-1_web', 'cat /posts/one')).toBe('preview');
    await machine().inForum('stack rm forum-pr-1');
    const volumes = () => machine().host.docker.ok(words('volume ls --quiet'));
    await waitFor('the volumes of the preview to go', async () => !(await volumes()).includes('forum-pr-1'), SLOW);
    expect(await read()).toBe(ADOPTED);
  });
}
