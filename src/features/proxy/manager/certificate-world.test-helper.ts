import { onTestFinished } from 'vitest';

import {
  create,
  ProxySettingsSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
  type Finding,
  type ProxySettings,
} from '../../../api/index.js';
import { HOUR_MS, MINUTE_MS, SILENT_LOGGER } from '../../../base/index.js';
import { TestWorld } from '../../../cli/swarmctl/world.test-helper.js';
import { SimAcmeCa } from '../../../sim/acme-ca.test-helper.js';
import { SIM_CRYPTO } from '../../../sim/crypto.js';
import { SeededRandom } from '../../../sim/index.js';
import { SimInternet } from '../../../sim/internet.js';
import { PREVIEW_LABEL, PROXY_LABEL } from '../../../specs/labels.js';
import { ACCOUNTS } from '../model/certificates.js';
import { HOST_LABEL, putSettings } from '../model/index.js';
import { certificateFindings } from './certificate-findings.js';
import { CertificateKeeper } from './certificate-keeper.js';
import { certificateService } from './certificate-services.js';
import { servedCertificates, routedHostsOf } from './served-certificates.js';

export const SHOP = 'shop.example.org';
/** The addresses of the swarm's nodes. */
export const NODES = ['192.0.2.1', '2001:db8::1'];
/** The address of a web server outside the swarm. */
export const STRANGER = '198.51.100.9';

/** A leader with a proxy, the Internet around it, and a CA. */
export class CertificateWorld extends TestWorld {
  readonly internet = new SimInternet();
  readonly dns = new Map<string, readonly string[]>([[SHOP, NODES]]);
  readonly ca = new SimAcmeCa('ca.test', this.internet, this.clock);
  answersChallenges = true;
  readonly #deps = {
    store: this.store,
    clock: this.clock,
    random: new SeededRandom(5),
    log: SILENT_LOGGER,
    crypto: SIM_CRYPTO,
    web: this.internet,
    answersChallenges: () => this.answersChallenges,
  };
  #leader = new AbortController();
  #led: Promise<void> = Promise.resolve();

  constructor() {
    super();
    this.internet.dns = this.dns;
    this.extraServices = [certificateService(this.#deps)];
    for (const address of NODES) {
      this.internet.servers.set(address, ({ url }) => ({
        status: 200,
        headers: {},
        body: `${url.split('/').at(-1)}.${this.store.view((tx) => ACCOUNTS.get(tx, ''))?.thumbprint}`,
      }));
    }
    this.internet.servers.set(STRANGER, () => ({ status: 404, headers: {}, body: 'MARKER' }));
    this.changeLeader();
    onTestFinished(() => {
      this.#leader.abort();
      return this.#led;
    });
  }

  /** The old leader stops at once, and the new one knows only the store. */
  changeLeader(): void {
    this.#leader.abort();
    const { signal } = (this.#leader = new AbortController());
    this.#led = this.#led.then(() => new CertificateKeeper(this.#deps).run(signal));
  }

  async enable(fields: Partial<Omit<ProxySettings, '$typeName'>> = {}, state = TaskState.RUNNING): Promise<void> {
    const fixed = { serviceId: 'proxy', networkId: 'network', httpPort: 80 };
    const settings = create(ProxySettingsSchema, { ...fixed, acmeDirectory: this.ca.directory, ...fields });
    await this.put('service', create(ServiceSchema, { id: 'proxy', spec: { annotations: { name: 'swarm-proxy' } } }));
    await this.store.update((tx) => putSettings(tx, this.#deps.random, settings));
    const spec = { runtime: { case: 'container', value: { labels: { [PROXY_LABEL]: '' } } } } as const;
    await this.put(
      'task',
      create(TaskSchema, { id: 'task', serviceId: 'proxy', spec, desiredState: TaskState.RUNNING, status: { state } }),
    );
  }

  route(hosts: string, name = 'web', labels: Record<string, string> = {}, isPreview = false): Promise<void> {
    const runtime = { case: 'container', value: { labels: { [PREVIEW_LABEL]: '' } } } as const;
    const spec = {
      annotations: { name, labels: { [HOST_LABEL]: hosts, ...labels } },
      task: { networks: [{ target: 'network' }], ...(isPreview && { runtime }) },
    };
    return this.put('service', create(ServiceSchema, { id: name, spec }));
  }

  served() {
    const nowMs = this.clock.nowMs();
    return { certificates: this.store.view((tx) => servedCertificates(routedHostsOf(tx, nowMs), nowMs)) };
  }

  issuers(): readonly string[] {
    return this.served().certificates.map(({ issuer }) => issuer);
  }

  findings(): readonly Finding[] {
    return this.store.view((tx) => certificateFindings(tx, this.clock.nowMs()));
  }

  /** Lets time pass, and returns the findings, such as `warning host-elsewhere`. Long times pass in two-hour jumps. */
  async pass(ms: number): Promise<readonly string[]> {
    let leftMs = ms;
    for (; leftMs > 4 * HOUR_MS; leftMs -= 2 * HOUR_MS) {
      this.clock.jump(2 * HOUR_MS - 6 * MINUTE_MS);
      await this.clock.advance(6 * MINUTE_MS);
    }
    await this.clock.advance(leftMs);
    return this.findings().map(({ severity, code }) => `${severity} ${code}`);
  }
}

/** A world with an enabled proxy and a route to {@link SHOP}. `prepare` runs before the leader sees that route. */
export async function withShop(
  prepare: (world: CertificateWorld) => unknown = () => undefined,
): Promise<CertificateWorld> {
  const world = new CertificateWorld();
  await prepare(world);
  await world.enable();
  await world.route(SHOP);
  await world.pass(10_000);
  return world;
}
