import { cp, readFile, writeFile } from 'node:fs/promises';

import { expect } from 'vitest';

import { importPostgres } from '../images/postgres-image.js';
import { STEP_TIMEOUT_MS } from '../lab/journey.js';
import type { Lab } from '../lab/lab.js';
import { eventually } from '../networks/probes.js';
import { REPOSITORY } from '../runner/repository.js';
import { ask } from './proxy-clients.js';
import { ProxyLab } from './proxy-lab.js';

const EXAMPLE = `${REPOSITORY}/examples/shop`;
const PAGE = 'www/cgi-bin/index.cgi';
const PATIENTLY = { timeoutMs: STEP_TIMEOUT_MS };

/** The example starts `psql` for each request. Above this many requests a second, its page leaves that out. */
const DATABASE_RATE_MAX = 10;

/** Shell commands that run before those of the example's scripts, and changes of its file. */
export interface Faults {
  readonly page?: string;
  readonly serve?: string;
  readonly migrate?: string;
  /** More keys of the service `web` in the Compose file. */
  readonly web?: { readonly deploy?: object; readonly environment?: object; readonly healthcheck?: object };
}

export const COUNTS = /\d+ of \d+ requests failed in the new version, \d+ of \d+ in the old/;

/** A shell condition that holds for a third of the requests. */
export const A_THIRD = '[ $(($(busybox od -An -N2 -tu2 /dev/urandom) % 3)) = 0 ]';

/** The page fails only while the shell condition holds. The health check does not ask the page, so it passes. */
export function failsAThird(condition: string): Faults {
  const answer = String.raw`printf 'Status: 500 Internal Server Error\r\n\r\n'`;
  return { page: `if ${condition} && ${A_THIRD}; then echo 'the cart is broken' >&2; ${answer}; exit; fi` };
}

/** `examples/shop` behind the real proxy, with visitors and a pipeline that deploys it. */
export class ReleasedShop {
  private constructor(
    readonly swarm: ProxyLab,
    private readonly checkout: string,
    private readonly requestsPerSecond: number,
  ) {}

  static async start(lab: Lab, requestsPerSecond: number): Promise<ReleasedShop> {
    const checkout = lab.makeDirectory();
    const swarm = await ProxyLab.start(lab, ['manager']);
    await importPostgres('postgres:17', lab.makeDirectory(), [swarm.manager.docker]);
    await swarm.docker('tag busybox busybox:musl');
    await swarm.enable();
    await cp(EXAMPLE, checkout, { recursive: true });
    await writeFile(`${checkout}/.env`, 'DB_PASSWORD=sesame\nSHOP_DOMAIN=shop.test\n');
    return new ReleasedShop(swarm, checkout, requestsPerSecond);
  }

  async deploy(version: number, replicas: number, { page = '', serve = '', migrate = '', web }: Faults = {}) {
    const { checkout, swarm } = this;
    const withoutDatabase = this.requestsPerSecond > DATABASE_RATE_MAX ? 'psql() { :; }' : '';
    const prefixes = { [PAGE]: `${withoutDatabase}\n${page}`, serve, migrate };
    for (const [path, prefix] of Object.entries(prefixes)) {
      const script = await readFile(`${EXAMPLE}/app/${path}`, 'utf8');
      const changed = script.replace('shop 1', `shop ${version}`).replace('\n', () => `\n${prefix}\n`);
      await writeFile(`${checkout}/app/${path}`, changed);
    }
    const override = { services: { web: { ...web, deploy: { replicas, ...web?.deploy } } } };
    await writeFile(`${checkout}/compose.override.yaml`, JSON.stringify(override));
    const files = `--file ${checkout}/compose.yaml --file ${checkout}/compose.override.yaml`;
    const { code, stdout, stderr } = await swarm.trySwarmctl(`stack deploy shop --yes ${files}`, PATIENTLY);
    return { code, text: stdout + stderr };
  }

  /** Returns the result of the work, and how many requests have failed meanwhile. */
  async underTraffic<T>(what: string, work: () => Promise<T>): Promise<readonly [T, number]> {
    const statuses: Promise<number | string | undefined>[] = [];
    const send = () =>
      this.#visit().then(
        ({ status }) => status,
        (error: unknown) => String(error),
      );
    const timer = setInterval(() => statuses.push(send()), 1_000 / this.requestsPerSecond);
    const result = await work().finally(() => clearInterval(timer));
    const failed = (await Promise.all(statuses)).filter((status) => status !== 200);
    const kinds = [...new Set(failed)].join(', ');
    process.stderr.write(`${what}: ${failed.length} of ${statuses.length} requests failed ${kinds}\n`);
    return [result, failed.length];
  }

  async waitForRollback(): Promise<void> {
    await eventually(async () => {
      expect(await this.swarm.swarmctl('stack follow shop')).toContain('shop is rolled back');
    }, PATIENTLY);
  }

  async expectOnly(version: number): Promise<void> {
    for (let count = 0; count < 9; count++) expect((await this.#visit()).body).toContain(`shop ${version}\n`);
  }

  #visit() {
    const { address } = this.swarm.manager.namespace;
    return ask({ address, ca: '' }, 'https://shop.test', { rejectUnauthorized: false });
  }
}
