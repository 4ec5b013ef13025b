import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, resolve } from 'node:path';

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';

import type { Case } from '../../support/compose-comparison/case.js';
import { ADDRESS_CASES } from '../../support/compose-comparison/address-cases.js';
import { FILE_CASES } from '../../support/compose-comparison/file-cases.js';
import { GROUP_CASES } from '../../support/compose-comparison/group-cases.js';
import { HEALTH_CASES } from '../../support/compose-comparison/health-cases.js';
import { NAME_CASES } from '../../support/compose-comparison/name-cases.js';
import { GPU_CASE, NETWORK_CASES } from '../../support/compose-comparison/network-cases.js';
import { ORDER_CASE, PROCESS_CASES } from '../../support/compose-comparison/process-cases.js';
import { fileOf } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { expectSpecsOfDocker } from '../../support/compose/docker-specs.js';
import { COMPOSE_5, everyCli, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';

const UPDATE = { parallelism: 0, delay: '1m30s', failure_action: 'rollback', monitor: '0s', max_failure_ratio: 0.1 };

/** The settings that only a swarm has, so that the judge has no case for them. */
const SWARM_CASE: Case = {
  services: {
    spread: {
      ports: ['9:1', '8:1/udp', '8:2', { target: 3, mode: 'host' }],
      cap_add: ['cap_chown', 'SYS_TIME', 'chown'],
      cap_drop: ['chown', 'kill'],
      secrets: ['kept', { source: 'templated', target: 'b', uid: '5' }, { source: 'templated', target: 'a' }],
      configs: ['kept'],
      healthcheck: { test: 'true', start_interval: '2s', start_period: '0s' },
      stop_grace_period: '0s',
      deploy: {
        replicas: 3,
        endpoint_mode: 'vip',
        update_config: { ...UPDATE, order: 'start-first' },
        rollback_config: { delay: '1ms' },
        restart_policy: { condition: 'on-failure', delay: '0s', max_attempts: 2, window: '1h' },
        placement: {
          constraints: ['node.role==worker'],
          preferences: [{ spread: 'node.labels.a' }],
          max_replicas_per_node: 2,
        },
        resources: {
          limits: { cpus: '0.3', pids: 9 },
          reservations: {
            cpus: '1.25',
            memory: '1g',
            generic_resources: [{ discrete_resource_spec: { kind: 'ssd', value: 2 } }],
          },
        },
      },
    },
    everywhere: {
      pids_limit: -1,
      logging: { options: { a: 'b' } },
      deploy: { mode: 'global', endpoint_mode: 'dnsrr' },
    },
    batch: { healthcheck: { disable: true }, deploy: { mode: 'replicated-job', replicas: 2 } },
    sweep: { deploy: { mode: 'global-job', restart_policy: { delay: '3s' } } },
  },
  top: {
    secrets: { kept: { external: true }, templated: { file: 'compose.yaml', template_driver: 'golang' } },
    configs: { kept: { external: true, name: 'outer' } },
  },
};

const CASES = [
  ...[PROCESS_CASES, FILE_CASES, NETWORK_CASES, ADDRESS_CASES, GROUP_CASES, HEALTH_CASES, NAME_CASES].flatMap(
    Object.values<Case>,
  ),
  ORDER_CASE,
  GPU_CASE,
  SWARM_CASE,
];

requires({ newestClients: true, compose5: true })('the specs of a Compose project', () => {
  let folder: string;

  beforeAll(async () => {
    folder = await mkdtemp(`${tmpdir()}/specs-`);
    const files = CASES.flatMap((one) => Object.entries(one.files ?? {}));
    for (const [name, text] of [...files, ['compose.yaml', JSON.stringify(fileOf(CASES))] as const]) {
      await mkdir(dirname(`${folder}/${name}`), { recursive: true });
      await writeFile(`${folder}/${name}`, text);
    }
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await rm(folder, { recursive: true });
  });

  // Earlier ones drop `subpath`.
  const clis = everyCli().filter(({ version }) => Number.parseInt(version, 10) >= 28);

  describe.each(clis)('equal those of docker $version', ({ path }) => {
    it.each([
      ["the judge's cases, read by Compose of Debian", `${NEWEST_PLUGINS}/docker-compose`, ''],
      ["the judge's cases, read by Compose 5", COMPOSE_5, ''],
      ['the shop', COMPOSE_5, resolve('examples/shop')],
    ])('for %s', async (_what, compose, directory) => {
      const [cwd, env] = [directory || folder, { NAME: 'p', P: '80', HOST: '192.0.2.1', DIR: folder }];
      const { code, stdout, stderr } = await runCommand(compose, words('--profile=* config --format=json'), {
        cwd,
        env,
      });
      expect(code, stderr).toBe(0);
      const bin = await mkdtemp(`${folder}/bin-`);
      await writeFile(`${bin}/docker`, `#!/bin/sh\nunset HTTP_PROXY\nexec ${path} "$@"\n`, { mode: 0o755 });
      vi.stubEnv('PATH', `${bin}:${process.env['PATH']}`);
      await expectSpecsOfDocker(stdout, cwd, `${folder}/compose.yaml`);
    });
  });
});
