import { readFileSync } from 'node:fs';
import { parse } from 'yaml';

import type { Checkout, ComposeFile } from '../takeovers/project.js';

const PATH = new URL('../../../examples/shop-ha/compose.yaml', import.meta.url);

/** The simulated proxy answers no requests. */
const UNCHECKED = { 'com.swarmkit.host.check': 'false', 'com.swarmkit.host.https': 'false' };

type Keys = Readonly<Record<string, unknown>>;

interface WrittenService extends Keys {
  readonly image: string;
  readonly command?: string | readonly string[];
  readonly healthcheck?: Keys & { readonly test: string };
  readonly volumes?: readonly string[];
  readonly deploy?: Keys & { readonly labels?: Keys };
}

interface ShopVariant {
  /** The tags of the images, by service. The default is `1`. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Further keys of `deploy` for every service. */
  readonly deploy?: Keys & { readonly labels?: Keys };
}

/** `examples/shop-ha` as Compose prints it. The simulator builds nothing, so the images come from a registry. */
export function shopHa({ tags = {}, deploy = {} }: ShopVariant = {}): Checkout {
  const variables: Readonly<Record<string, string>> = {
    SHOP_DOMAIN: 'shop.example.org',
    DB_PASSWORD: 'secret-password',
  };
  const text = readFileSync(PATH, 'utf8').replaceAll(/\$\{(\w+)[^}]*\}/g, (_, name: string) => variables[name] ?? '');
  const written = parse(text, { merge: true }) as { services: Record<string, WrittenService>; volumes: Keys };
  const services = Object.entries(written.services).map(([name, service]) => {
    const own = service.deploy?.labels ?? {};
    const labels = { ...own, ...('com.swarmkit.host' in own && UNCHECKED), ...deploy.labels };
    const varied = { image: `${service.image}:${tags[name] ?? 1}`, deploy: { ...service.deploy, ...deploy, labels } };
    return [name, { ...inLongForm(service), ...varied }];
  });
  return { file: { services: Object.fromEntries(services), volumes: written.volumes } as ComposeFile, tracked: [] };
}

function inLongForm(service: WrittenService): Keys {
  const { build: _, command, healthcheck, volumes = [], ...rest } = service;
  return {
    ...rest,
    ...(command && { command: typeof command === 'string' ? command.split(' ') : command }),
    ...(healthcheck && { healthcheck: { ...healthcheck, test: ['CMD-SHELL', healthcheck.test] } }),
    volumes: volumes.map((mount) => ({ type: 'volume', source: mount.split(':')[0], target: mount.split(':')[1] })),
    networks: { default: null },
  };
}
