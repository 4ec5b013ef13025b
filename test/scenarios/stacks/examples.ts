import { readFileSync } from 'node:fs';
import { parse } from 'yaml';

import type { Checkout, ComposeFile } from '../takeovers/project.js';

const VARIABLES: Readonly<Record<string, string>> = {
  COMPOSE_PROJECT_NAME: 'shop',
  SHOP_DOMAIN: 'shop.example.org',
  DB_PASSWORD: 'secret-password',
  PORT: '8080',
};

/** The simulated proxy answers no requests. */
const UNCHECKED = { 'com.swarmkit.host.check': 'false', 'com.swarmkit.host.https': 'false' };

type Keys = Readonly<Record<string, unknown>>;

interface WrittenService extends Keys {
  readonly image?: string;
  readonly command?: string | readonly string[];
  readonly healthcheck?: Keys & { readonly test: string };
  readonly volumes?: readonly string[];
  readonly deploy?: Keys & { readonly labels?: Keys };
}

interface Variant {
  /** The tags of the images, by service. The default is the file's, or else `1`. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Further keys of `deploy` for every service. */
  readonly deploy?: Keys & { readonly labels?: Keys };
}

export function exampleText(path: string): string {
  return readFileSync(new URL(`../../../examples/${path}`, import.meta.url), 'utf8');
}

/** `examples/shop-ha` as Compose prints it. */
export function shopHa(variant: Variant = {}): Checkout {
  return { file: exampleFile('shop-ha/compose.yaml', variant), tracked: [] };
}

/**
 * The services and volumes of a file in `examples`, as Compose prints them. The simulator builds nothing, so the images
 * come from a registry. It has no routing mesh, so the ports and their labels are left out.
 */
export function exampleFile(path: string, { tags = {}, deploy = {} }: Variant = {}): ComposeFile {
  const text = JSON.stringify(parse(exampleText(path), { merge: true }))
    .replaceAll(/\$\{\w+:\+(\$\{\w+\}[^}]*)\}/g, '$1')
    .replaceAll(/\$\{(\w+)[^}]*\}/g, (_, name: string) => VARIABLES[name] ?? '');
  const written = JSON.parse(text) as { services: Record<string, WrittenService>; volumes?: Keys };
  const services = Object.entries(written.services).map(([name, service]) => {
    const own = service.deploy?.labels ?? {};
    const labels = { ...own, ...('com.swarmkit.host' in own && UNCHECKED), ...deploy.labels };
    const [repository = name, tag = '1'] = service.image?.split(':') ?? [];
    const image = `${repository}:${tags[name] ?? tag}`;
    return [name, { ...inLongForm(service), image, deploy: { ...service.deploy, ...deploy, labels } }];
  });
  return { services: Object.fromEntries(services), volumes: written.volumes ?? {} } as ComposeFile;
}

function inLongForm(service: WrittenService): Keys {
  const { build: _build, ports: _ports, labels: _ofPorts, command, healthcheck, volumes = [], ...rest } = service;
  return {
    ...rest,
    ...(command && { command: typeof command === 'string' ? command.split(' ') : command }),
    ...(healthcheck && { healthcheck: { ...healthcheck, test: ['CMD-SHELL', healthcheck.test] } }),
    volumes: volumes.map((mount) => ({ type: 'volume', source: mount.split(':')[0], target: mount.split(':')[1] })),
    networks: { default: null },
  };
}
