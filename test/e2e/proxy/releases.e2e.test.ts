import { cp, readFile, writeFile } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { importPostgres } from '../../support/images/postgres-image.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { ask } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';

const SHOP = 'https://shop.test';
const PAUSE_MS = 100;
const COUNTS = /\d+ of \d+ requests failed in the new version, \d+ of \d+ in the old/;
const PATIENTLY = { timeoutMs: STEP_TIMEOUT_MS };

/** The health check does not ask the page, so it passes. A container fails once it has the file. */
const FAILS_A_THIRD = (file: string): string => String.raw`
if [ -e ${file} ] && [ $(($(busybox od -An -N2 -tu2 /dev/urandom) % 3)) = 0 ]; then
  echo 'the cart is broken' >&2
  printf 'Status: 500 Internal Server Error\r\n\r\n'
  exit
fi`;

requires({ ...PROXY_LAB, postgres: true })('examples/shop under ten requests a second', () => {
  const lab = useLab();
  const step = useSteps();
  const checkout = lab.makeDirectory();
  let swarm: ProxyLab;
  let page: string;

  const visit = () => ask({ address: swarm.manager.namespace.address, ca: '' }, SHOP, { rejectUnauthorized: false });

  async function deploy(version: number, replicas: number, fault = '') {
    const changed = page.replace('shop 1', `shop ${version}`).replace('#!/bin/sh', (line) => line + fault);
    await writeFile(`${checkout}/app/www/cgi-bin/index.cgi`, changed);
    await writeFile(`${checkout}/compose.override.yaml`, `services: { web: { deploy: { replicas: ${replicas} } } }`);
    const files = `--file ${checkout}/compose.yaml --file ${checkout}/compose.override.yaml`;
    const { code, stdout, stderr } = await swarm.trySwarmctl(`stack deploy shop --yes ${files}`, PATIENTLY);
    return { code, text: stdout + stderr };
  }

  /** Returns the result of the work, and how many requests have failed meanwhile. */
  async function underTraffic<T>(what: string, work: () => Promise<T>): Promise<readonly [T, number]> {
    const statuses: Promise<number | undefined>[] = [];
    const send = () =>
      visit().then(
        ({ status }) => status,
        () => undefined,
      );
    const timer = setInterval(() => statuses.push(send()), PAUSE_MS);
    const result = await work().finally(() => clearInterval(timer));
    const failed = (await Promise.all(statuses)).filter((status) => status !== 200).length;
    process.stderr.write(`${what}: ${failed} of ${statuses.length} requests failed\n`);
    return [result, failed];
  }

  async function expectOnly(version: number): Promise<void> {
    for (let count = 0; count < 9; count++) expect((await visit()).body).toContain(`shop ${version}\n`);
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager']);
    await importPostgres('postgres:17', lab.makeDirectory(), [swarm.manager.docker]);
    await swarm.docker('tag busybox busybox:musl');
    await swarm.enable();
    await cp(`${REPOSITORY}/examples/shop`, checkout, { recursive: true });
    await writeFile(`${checkout}/.env`, 'DB_PASSWORD=sesame\nSHOP_DOMAIN=shop.test\n');
    page = await readFile(`${checkout}/app/www/cgi-bin/index.cgi`, 'utf8');
  }, STEP_TIMEOUT_MS);

  step('is deployed', async () => {
    expect(await deploy(1, 1)).toMatchObject({ code: 0 });
  });

  for (const [replicas, version] of [
    [1, 2],
    [3, 4],
  ] as const) {
    step(`fails no request in a sound release to ${replicas} replicas`, async () => {
      const [{ code, text }, failed] = await underTraffic('a sound release', () => deploy(version, replicas));
      expect([code, failed], text).toEqual([0, 0]);
      expect(text).toMatch(/web: .*watched until/);
      await expectOnly(version);
    });

    step(`undoes a release that fails a third of the requests, with ${replicas} replicas`, async () => {
      const [text, failed] = await underTraffic('a bad release', async () => {
        const deployed = await deploy(version + 1, replicas, FAILS_A_THIRD('/app/serve'));
        // A trial may see no error by chance. The watch then undoes the release.
        await eventually(async () => {
          expect(await swarm.swarmctl('stack follow shop')).toContain('shop is rolled back');
        }, PATIENTLY);
        return deployed.text;
      });
      process.stderr.write(text);
      expect(failed).toBeLessThanOrEqual(150);
      await expectOnly(version);
      const [counts = 'no counts'] = COUNTS.exec(await swarm.swarmctl('stack history shop')) ?? [];
      expect((await swarm.trySwarmctl('cluster doctor --json')).stdout).toContain(counts);
    });
  }

  step('undoes a release that begins to fail after the command has returned', async () => {
    const [, failed] = await underTraffic('a release that fails later', async () => {
      expect(await deploy(6, 3, FAILS_A_THIRD('/tmp/broken'))).toMatchObject({ code: 0 });
      for (const id of (await swarm.docker('ps --quiet --filter name=shop_web')).split('\n'))
        await swarm.docker(`exec ${id} busybox touch /tmp/broken`);
      await eventually(async () => {
        expect(await swarm.swarmctl('stack follow shop')).toContain('shop is rolled back');
      }, PATIENTLY);
    });
    expect(failed).toBeGreaterThan(0);
    await expectOnly(4);
  });
});
