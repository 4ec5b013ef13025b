import { existsSync } from 'node:fs';

import { beforeAll, describe, expect, it } from 'vitest';

import { BUSY_DATABASES, databaseOf, startBackupHost, type BackupHost } from '../../support/backups/busy-databases.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { requires, TRAEFIK } from '../../support/runner/requirements.js';

const LONG = { timeout: 600_000 };

/** Other tests may overload the machine. */
const LABELS = { 'com.swarmkit.backup.pause': '30s', 'com.swarmkit.backup.test': 'off' };

/** It has a file that is mostly holes, and one that keeps changing. A wrong health status would last for an hour. */
const SITE = {
  image: 'sqlite:3',
  command: [
    'sh',
    '-ec',
    `cd /data
    if [ ! -e index.html ]; then
      mkdir maps 'my files'; echo up >index.html; echo quiet >'my files/quiet'
      truncate -s 1024G 'maps/a [1]'; echo row >>'maps/a [1]'; truncate -s 2048G 'maps/a [1]'; chown 7:8 maps/*
    fi
    httpd; while sleep 0.2; do echo line >>'my files/log'; done`,
  ],
  volumes: ['data:/data'],
  expose: [80],
  labels: { 'traefik.enable': 'true', 'traefik.http.routers.site.rule': 'PathPrefix(`/`)' },
  healthcheck: { test: 'test -e /data/my*/log', interval: '1h', start_period: '5m', start_interval: '1s' },
  stop_signal: 'SIGKILL',
};

function traefikOn(socket: string, port: number): object {
  const loader = ['/lib', '/lib64', '/usr/lib'].filter(existsSync).map((path) => `${path}:${path}:ro`);
  return {
    image: 'sqlite:3',
    command: `/traefik --providers.docker.exposedByDefault=false --providers.providersThrottleDuration=10ms --global.checkNewVersion=false`,
    volumes: [...loader, `${TRAEFIK}:/traefik:ro`, `${socket}:/var/run/docker.sock`],
    ports: [`${port}:80`],
    // Traefik misses a container that becomes healthy between its first list and its subscription to events.
    depends_on: { db: { condition: 'service_healthy' } },
    stop_signal: 'SIGKILL',
  };
}

requires({ ...BUSY_DATABASES, https: true })("backups of a busy site behind its project's Traefik", () => {
  describe('on one node', () => {
    const lab = useLab();
    let host: BackupHost;

    const inSite = (script: string) =>
      host.run(`docker exec -i -w /data ${databaseOf('shop')} sh -e <<'END'\n${script}\nEND`);
    const ask = () => host.run(`curl --silent --noproxy '*' ${host.address}:8001 ${host.address}:8002`);

    beforeAll(async () => {
      host = await startBackupHost(lab);
      const services = { one: traefikOn(host.dockerd.socketPath, 8001), two: traefikOn(host.swarmd.socketPath, 8002) };
      await host.run(`mkdir shop; echo '${JSON.stringify({ services })}' >shop/compose.override.yaml`);
      await host.deploy('shop', SITE, LABELS);
      await eventually(async () => expect(await ask()).toBe('up\nup'));
    }, LONG.timeout);

    it('leave it healthy and routed for the readers of both sockets', LONG, async () => {
      const [answers, ended] = [new Set<string>(), new AbortController()];
      const backup = host.run('swarmctl data backup shop_data').finally(() => ended.abort());
      while (!ended.signal.aborted) answers.add(await host.run('sleep 0.3').then(ask));
      expect(await backup).toContain('were paused for');
      for (const cli of [host.engine, host.docker]) {
        expect(await cli.ok(['ps', '--filter', 'health=healthy'])).toContain('shop_db');
      }
      expect([...answers.add(await ask())]).toEqual(['up\nup']);
    });

    it('bring back a sparse file of 2 TiB, also with restic alone as the manual says', LONG, async () => {
      const content = `stat -c '%s %u:%g %a' maps/*; dd bs=4096 skip=${2 ** 28} count=1 status=none <'maps/a [1]' | md5sum; ls -A`;
      const before = await inSite(content);
      await inSite('rm maps/*');
      await host.run('swarmctl data restore shop_data --yes');
      expect(await inSite(content)).toBe(before);
      expect(Number(await inSite('stat -c %b maps/*'))).toBeLessThan(2_000);
      const manual = `${import.meta.dirname}/../../../docs/reference/volume-backups.md`;
      expect(
        await host.run(`set -a; . shop/restic.env
          for tag in split pieces; do restic -q restore latest --tag $tag --target out >/dev/null; done
          cd out/data/data; sed -n '/^for piece/,/^rm /p' '${manual}' | sh -e 2>/dev/null; ${content}`),
      ).toBe(before);
    });

    it('give out one file, or a folder with quiet and busy files', LONG, async () => {
      expect(await host.run('swarmctl data export shop_data index.html 2>/dev/null')).toBe('up');
      const folder = `mkdir got; swarmctl data export shop_data '/my files/' 2>/dev/null | tar -x -C got; cat got/* | uniq`;
      expect(await host.run(folder)).toBe('line\nquiet');
      expect(await host.run('swarmctl data export shop_data maps/none', 1)).toContain('no file or folder /maps/none');
      expect(await host.run('swarmctl data export shop_data maps', 1)).toContain('/maps/a [1] is a large sparse file');
    });

    it('precede a deployment, whose rollback names the snapshot', LONG, async () => {
      const migrate = { image: 'sqlite:3', command: 'sh -c "echo new >/data/index.html"', volumes: ['data:/data'] };
      const db = { depends_on: { migrate: { condition: 'service_completed_successfully' } } };
      const deploy = `cd shop; echo '${JSON.stringify({ services: { migrate, db } })}' >next.yaml
        DOCKER_HOST=unix://${host.swarmd.socketPath} swarmctl stack deploy shop --yes --backup -f compose.yaml -f compose.override.yaml -f next.yaml`;
      await inSite('touch .swarmkit-restoring');
      expect(await host.run(deploy, 1)).toContain('no service was changed');
      expect(await inSite('rm .swarmkit-restoring; cat index.html; echo old >index.html')).toBe('up');
      await host.run(deploy);
      expect(await inSite('cat index.html')).toBe('new');
      const said = await host.run('swarmctl stack rollback shop --prune');
      await host.run(`${/swarmctl data restore shop_data --snapshot \w+/.exec(said)?.[0]} --yes`);
      expect(await inSite('cat index.html')).toBe('old');
    });

    it.each(['swarmd', 'swarmd and its copy process'])('thaw it when %s is killed', LONG, async (who) => {
      const container = await host.run(`echo ${databaseOf('shop')}`);
      const { pid } = host.swarmd.program;
      const state = await host.run(
        `ls -d /sys/fs/cgroup/{freezer/*/${container}*/freezer.state,*/${container}*/cgroup.freeze} 2>/dev/null || true`,
      );
      // A large file that keeps changing makes the pause long enough to be caught.
      await host.run(`docker exec ${container} dd if=/dev/zero of=/data/large bs=1M count=400
        docker exec --detach ${container} sh -c 'while [ -e /data/large ]; do touch -c /data/large; sleep 0.3; done'
        swarmctl data backup shop_data --detach
        until read -r now <${state}; [[ $now = FROZEN || $now = 1 ]]; do sleep 0.01; done; kill -STOP ${pid}
        ${who === 'swarmd' ? '' : `kill -KILL $(pgrep --parent ${pid} --full swarmd-copy)`}`);
      expect(await host.run(`cat ${state}`)).toMatch(/FROZEN|1/);
      await host.swarmd.kill();
      const thawed = () => eventually(async () => void (await host.run(`docker exec ${container} rm -f /data/large`)));
      if (who === 'swarmd') await thawed();
      await host.swarmd.start();
      await thawed();
      await eventually(async () => expect(await host.docker.ok(['node', 'ls'])).toContain('Leader'));
      await host.run(
        `export DOCKER_HOST=unix://${host.swarmd.socketPath}; docker service rm $(docker service ls -q --filter label=com.swarmkit.cron.of)`,
      );
      await eventually(async () => expect(await host.run('docker ps --quiet --filter name=shop_d')).toBe(container));
    });

    it('are restored by one printed command if the service has two volumes', LONG, async () => {
      const db = { volumes: ['more:/more'], environment: ['VERSION'] };
      const file = JSON.stringify({
        services: { db },
        volumes: { more: { labels: { ...LABELS, 'com.swarmkit.backup': '@yearly' } } },
      });
      const deploy = `DOCKER_HOST=unix://${host.swarmd.socketPath} swarmctl stack deploy shop --yes -f compose.yaml -f compose.override.yaml -f more.yaml`;
      await host.run(`cd shop; echo '${file}' >more.yaml; VERSION=1 ${deploy}`);
      await inSite('echo old | tee index.html /more/file');
      await host.run(`cd shop; VERSION=2 ${deploy} --backup`);
      await inSite('echo new | tee index.html /more/file');
      const commands = (await host.run('swarmctl stack rollback shop')).match(/swarmctl data restore .*/g);
      expect(commands).toHaveLength(1);
      await host.run(`${commands?.[0]} --yes`);
      expect(await inSite('cat index.html /more/file')).toBe('old\nold');
    });
  });
});
