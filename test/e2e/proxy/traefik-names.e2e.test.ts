import { writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { ask } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE, TRAEFIK_IMAGE } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';

requires(PROXY_LAB)("a user's own Traefik", () => {
  describe('with two copies of a project', () => {
    const lab = useLab();
    let swarm: ProxyLab;
    beforeAll(async () => void (swarm = await ProxyLab.start(lab, ['manager'])));

    it("keeps the first one's router, and serves both once they have names of their own", async () => {
      const file = `${lab.makeDirectory()}/compose.yaml`;
      const door = { address: swarm.manager.namespace.address, ca: '' };
      const run = async (command: string) => {
        const { code, stdout, stderr } = await swarm.trySwarmctl(command);
        return { code, said: words(stdout + stderr).join(' ') };
      };
      const deploy = async (stack: string, name: string) => {
        const labels = [
          'traefik.enable=true',
          `traefik.http.routers.${name}.rule=Host(\`\${COMPOSE_PROJECT_NAME}.test\`)`,
          `traefik.http.services.${name}.loadbalancer.server.port=80`,
        ];
        const command = ['sh', '-c', 'printf ${COMPOSE_PROJECT_NAME} >/index.html; exec httpd -f -h /'];
        const settings = { labels, update_config: { monitor: '1ms' } };
        const web = { image: SITE_IMAGE, command, stop_signal: 'SIGKILL', networks: ['edge'], deploy: settings };
        await writeFile(file, JSON.stringify({ services: { web }, networks: { edge: { external: true } } }));
        return run(`stack deploy ${stack} --yes --file ${file}`);
      };
      const expectSite = (name: string, answer: object) =>
        eventually(async () => expect(await ask(door, `http://${name}.test`)).toMatchObject(answer));

      await swarm.docker('network create --driver overlay edge');
      const socket = `--mount type=bind,source=${swarm.manager.swarmd.socketPath},target=/var/run/docker.sock`;
      const traefik = `traefik --global.checknewversion=false --providers.swarm.refreshseconds=1 --providers.swarm.exposedbydefault=false`;
      await swarm.docker(
        `service create --detach --no-resolve-image --name traefik --network edge -p 80:80 ${socket} ${TRAEFIK_IMAGE} ${traefik}`,
      );
      expect(await deploy('shop', 'web')).toMatchObject({ code: 0 });
      const clash = "shop_web and staging_web both define Traefik's router web";
      expect(await deploy('staging', 'web')).toEqual({ code: 1, said: expect.stringContaining(clash) });
      await expectSite('shop', { body: 'shop' });

      expect(await deploy('staging', '${COMPOSE_PROJECT_NAME}-web')).toMatchObject({ code: 0 });
      for (const name of ['shop', 'staging']) await expectSite(name, { body: name });

      const update = 'service update --detach --no-resolve-image staging_web';
      const takeName = `${update} --label-add traefik.http.routers.web.rule=Path(\`/x\`)`;
      const refusal = await swarm.docker(takeName).catch(String);
      expect(refusal).toContain(clash);
      await swarm.docker(`${takeName} --label-add com.swarmkit.lose=${printedIds(refusal)}`);
      await expectSite('shop', { status: 404 });
      expect((await run('cluster doctor --verbose')).said).toContain(clash);
      await swarm.docker(`${update} --label-rm traefik.http.routers.web.rule`);
      await expectSite('shop', { body: 'shop' });
      expect((await run('cluster doctor --verbose')).said).not.toContain('Traefik');
    });
  });
});
