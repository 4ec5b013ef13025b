import { symlink } from 'node:fs/promises';

import { beforeAll, describe, expect } from 'vitest';

import { StateDisk } from '../../support/chaos/state-disk.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import type { EngineChoice } from '../../support/engines/dockerd.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { writeFiles } from '../../support/compose/live-project.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitForPage } from '../../support/proxy/visitors.js';

const PLAIN = 'swarmctl stack deploy app --adopt --yes';

/** Names the losses that the plan asks for, because `web` has a database outside its volumes. */
const accepting = (command: string) =>
  `${command} $(${command} --plan 2>&1 | grep -o -e '--lose [^ ]*@[0-9a-f]*' | tail -1)`;
const ADOPT = accepting(PLAIN);

/** `web` reads all files of its folder, as nginx does. It is healthy unless the test holds it back. */
const PROJECT = {
  'compose.yaml': `
services:
  web:
    image: ledger
    pull_policy: never
    restart: always
    command: [sh, -ec, 'for file in /conf/*.conf; do . $$file; done; echo serving; trap exit TERM; httpd -f -h /srv/ledger & wait']
    ports: ['8080:80']
    volumes: [./conf.d:/conf]
    healthcheck: { test: '! test -e /conf/hold', interval: 1s, timeout: 30s, retries: 300 }
  cache:
    image: ledger
    pull_policy: never
    command: [sh, -c, 'echo warming; trap exit TERM; sleep 9999 & wait']
    tty: true
`,
  'conf.d/site.conf': 'true',
};

/** Every name with its mode, owner and inode, and the files with their contents. */
const FOLDER = 'find conf.d -printf "%p %m %u %i\\n" | sort; cat conf.d/*.conf';

const STORES: readonly [string, EngineChoice][] = [
  ['a storage driver', {}],
  ['the containerd image store', { imageStore: 'containerd' }],
];

requires({ ...MACHINES, newestClients: true })('a takeover', () => {
  describe.each(STORES)('with %s', (_, choice) => {
    const lab = useLab();
    const step = useSteps();
    const home = lab.makeDirectory();
    const server = `${home}/srv/app`;
    const checkout = `${home}/checkout/app`;
    let machine: OurMachine;
    let disk: StateDisk;

    /** Runs a script in a folder, with swarmd's socket as Docker's. */
    async function shell(cwd: string, script: string, expected = 0): Promise<string> {
      const { socketPath, controlSocket } = machine.swarmd;
      const env = { PATH: `${home}:${process.env['PATH']}`, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}` };
      const swarmctl = `swarmctl() { ${SWARMCTL} --socket ${controlSocket} "$@"; }`;
      const { code, stdout } = await runCommand('sh', ['-ec', `exec 2>&1; ${swarmctl}; ${script}`], {
        cwd,
        env,
        // A takeover that fails may watch Compose's containers for a minute.
        timeoutMs: STEP_TIMEOUT_MS,
      });
      expect(code, `${script}\n${stdout}`).toBe(expected);
      return stdout;
    }

    const untilServed = () => waitForPage([`http://${machine.address}:8080/`], 'ledger');
    const oldCopyOf = async (name: string) =>
      (await shell(server, `docker volume ls --quiet --filter name=${name}.swarmkit-old`)).trim();
    const inOldCopy = async (name: string, script: string) =>
      shell(
        server,
        `docker run --rm --network none -v ${await oldCopyOf(name)}:/old:ro -w /old busybox sh -ec '${script}'`,
      );

    beforeAll(async () => {
      const directory = lab.makeDirectory();
      disk = await StateDisk.mount(lab.directory, 'engine', directory);
      machine = await addSwarmd(lab, await startMachine(lab, await lab.network(), 'm1', { ...choice, directory }));
      await symlink(NEWEST_CLI, `${home}/docker`);
      await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
      for (const folder of [server, checkout]) await writeFiles(folder, PROJECT);
      await shell(
        server,
        `docker run --name base --network none busybox sh -ec '
           mkdir -p /srv/ledger; printf ledger >/srv/ledger/index.html; echo 0 >/srv/ledger/db.sqlite3'
         docker commit base ledger; docker rm base
         git init --quiet ${checkout}
         chmod 600 conf.d/site.conf
         docker compose up -d
         docker exec app-web-1 sh -c 'seq 100 >>/srv/ledger/db.sqlite3'
         docker swarm init --advertise-addr ${machine.address}`,
      );
    }, STEP_TIMEOUT_MS);

    step('stops nothing for a container with a database outside its volumes', async () => {
      const told = await shell(checkout, `export COLUMNS=999; git add .; ${PLAIN}`, 1);
      expect(told).toContain('app-web-1 has data outside its volumes, such as /srv/ledger/db.sqlite3');
      expect(told).not.toContain('app-cache-1 has data');
      const copy = /docker cp .* tar -x/.exec(told)?.[0].replace('sudo ', '');
      expect(await shell(home, `${copy}; wc -l ledger/db.sqlite3`)).toMatch(/^101 /);
      await untilServed();
    });

    step('tells a file of the start from one that was written later', async () => {
      const inCache = (script: string) => shell(server, `docker exec app-cache-1 sh -ec '${script}'`);
      await inCache('mkdir /made /later; echo 1 | tee /made/a /later/b; touch -t 200001010000 /made/a');
      await inCache('touch -t 203701010000 /later/b');
      const told = await shell(checkout, `export COLUMNS=999; ${PLAIN}`, 1);
      expect(told).toContain('app-cache-1 has data outside its volumes, such as /later/b, and the stack');
      await inCache('rm -r /made /later');
    });

    step('takes a broken new file out of the folder, and Compose serves again', async () => {
      const before = await shell(server, FOLDER);
      await writeFiles(checkout, { 'conf.d/new.conf': 'no-such-directive', 'conf.d/more/deep.conf': 'true' });
      const told = await shell(checkout, `git add .; ${ADOPT}`, 1);
      expect(told).toContain('no-such-directive: not found');
      expect(told).toContain('the containers of the Compose project app run again');
      expect(await shell(server, FOLDER)).toBe(before);
      await untilServed();
    });

    if (choice.imageStore === undefined)
      step('does not say that Compose runs if a container crashes in a loop', async () => {
        await writeFiles(server, { 'conf.d/own.conf': 'edited-since-the-last-start' });
        const told = await shell(checkout, ADOPT, 1);
        expect(told).toContain('app-web-1 keeps restarting: see why with docker logs app-web-1 on m1');
        expect(told).not.toContain('run again');
        await shell(server, 'rm conf.d/own.conf; docker compose restart web');
        await untilServed();
      });

    step('names a changed file of the image in the plan, and stops nothing until the user has chosen', async () => {
      await writeFiles(checkout, { 'conf.d/new.conf': 'true' });
      await shell(server, 'fallocate -l 1100M /proc/$(docker inspect -f {{.State.Pid}} app-cache-1)/root/large');
      const plan = await shell(checkout, `git add .; ${ADOPT} --plan`);
      expect(plan).toContain('app-web-1: the stack starts without its files in /srv/ledger\n');
      expect(await shell(checkout, ADOPT, 1)).toMatch(/app-cache-1 has 1.\d+ GiB .* --large-files keep/);
      await shell(server, 'docker exec app-cache-1 sh -c "rm /large"');
      await untilServed();
    });

    step('keeps a container while the disk is too full for its files', async () => {
      await shell(
        server,
        `docker exec app-web-1 sh -ec 'cd /srv/ledger; head -c 40000000 /dev/zero >blob; chown 7:8 blob; chmod 640 blob
           ln blob twin; ln -s /etc/nowhere link; echo latin >"$(printf "caf\\351")"'
         touch conf.d/hold`,
      );
      await shell(checkout, `${ADOPT} --detach`);
      await untilServed();
      await disk.fill(30 * 2 ** 20);
      await shell(server, 'rm conf.d/hold');
      const doctor = () => shell(server, 'swarmctl cluster doctor --verbose || true');
      await eventually(async () => expect(await doctor()).toContain('cannot set its files and log aside'), HEAVY);
      expect(await shell(server, 'docker compose ps --all --format {{.Name}}')).toBe('app-web-1\n');
      expect(await oldCopyOf('app-web-1')).toBe('');
    });

    step('sets the files and the log aside when there is room, also after a restart of swarmd', async () => {
      await machine.swarmd.kill();
      disk.free();
      await machine.swarmd.start();
      await eventually(async () => expect(await shell(server, 'docker compose ps --all --quiet')).toBe(''), HEAVY);
      expect(await shell(server, 'swarmctl stack follow app --verbose')).toContain(
        `  ${await oldCopyOf('app-web-1')}\n`,
      );
      expect(await inOldCopy('app-web-1', 'wc -l files/srv/ledger/db.sqlite3')).toMatch(/^101 /);
      expect(await inOldCopy('app-web-1', 'cat container.log')).toMatch(/^\d{4}-\S+ serving$/m);
      const script =
        'cd files/srv/ledger; stat -c "%a %u:%g %h %s" twin; readlink link; cat "$(printf "caf\\351")"; ls | wc -l';
      expect(await inOldCopy('app-web-1', script)).toBe('640 7:8 2 40000000\n/etc/nowhere\nlatin\n5\n');
      expect(await inOldCopy('app-cache-1', 'ls files; cat container.log')).toMatch(/^\d{4}-\S+ warming/);
      expect(await shell(server, 'cat conf.d/new.conf')).toBe('true');
    });

    step('discards a large file after naming it, and keeps a small database', async () => {
      const wiki = `${home}/srv/wiki`;
      const service = { image: 'ledger', pull_policy: 'never', command: ['sleep', '9999'], stop_signal: 'SIGKILL' };
      await writeFiles(wiki, { 'compose.yaml': JSON.stringify({ services: { web: service } }) });
      await shell(
        wiki,
        `docker compose up -d
         docker exec wiki-web-1 sh -c 'echo page >>/srv/ledger/db.sqlite3'
         fallocate -l 1100M /proc/$(docker inspect -f {{.State.Pid}} wiki-web-1)/root/srv/ledger/thumbnails`,
      );
      const told = await shell(
        wiki,
        `export COLUMNS=999; ${accepting('swarmctl stack deploy wiki --adopt --yes --large-files discard')}`,
      );
      expect(told).toMatch(/warning: wiki-web-1: .* \/srv\/ledger\/thumbnails is DISCARDED.*stopping .*wiki/s);
      await eventually(async () => expect(await shell(wiki, 'docker compose ps --all --quiet')).toBe(''), HEAVY);
      expect(await inOldCopy('wiki-web-1', 'cat files/srv/ledger/* discarded.txt')).toBe(
        '0\npage\n/srv/ledger/thumbnails\n',
      );
    });
  });
});
