import { describe, expect, it } from 'vitest';
import { create, NodeRole, NodeSchema, ServiceSchema } from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import type { DeployTarget } from './placement.js';
import type { Named, Project } from './project.js';
import { Remarks } from './remarks.js';
import { translate } from './translate.js';

const PORTS = [{ target: 80, published: '80' }];
const SUBNET = { ipam: { config: [{ subnet: '10.5.0.0/24' }] } };

const at = (ipv4_address: string, keys = {}) => ({ networks: { net: { ipv4_address } }, ...keys });

function translated(services: Named<object>, network = {}, target: Partial<DeployTarget> = {}) {
  const description = { engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } };
  const nodes = [create(NodeSchema, { role: NodeRole.MANAGER, description })];
  const place = { directory: '/srv', nodeId: 'n', architecture: 'x86_64', hostnames: new Map() };
  const project: Project = { name: 'shop', services, networks: { net: { name: 'shop_net', ...network } } };
  const remarks = new Remarks();
  const file = translate(project, { ...place, services: [], records: [], nodes, ...target }, remarks);
  const labels = ['address', 'client-ip', 'listen'].map((name) => file.services['web']?.labels[`com.swarmkit.${name}`]);
  return {
    labels,
    ipv6: file.services['web']?.labels['com.swarmkit.ipv6'],
    network: file.networks['net'],
    notes: remarks.notes,
    obstacles: remarks.obstacles,
  };
}

describe('a new service', () => {
  it.each([
    ['one replica', {}, ['keep', undefined, undefined]],
    ['ports', { ports: PORTS }, ['keep', 'prefer', 'hostname']],
    ['two replicas', { ports: PORTS, scale: 2 }, [undefined, 'prefer', 'hostname']],
    ['start-first', { deploy: { update_config: { order: 'start-first' } } }, [undefined, undefined, undefined]],
    ['endpoint_mode: vip', { deploy: { endpoint_mode: 'vip' } }, [undefined, undefined, undefined]],
    ['privileges', { ports: PORTS, privileged: true }, ['keep', undefined, 'hostname']],
    ['its own label', { ports: PORTS, labels: { 'com.swarmkit.client-ip': 'hide' } }, ['keep', 'hide', 'hostname']],
  ])('gets the labels for %s', (_, web, labels) => {
    expect(translated({ web }).labels).toEqual(labels);
  });

  it('answers over IPv6 at the ports that Compose would open for it, unless its label says otherwise', () => {
    const on = (port: number, host_ip: string) => ({ target: port, published: `${port}`, host_ip });
    const ports = [on(70, '0.0.0.0'), on(80, '0.0.0.0'), on(80, '::'), { target: 90, published: '90' }];
    expect(translated({ web: { ports } }).ipv6).toBe('80/tcp,90/tcp');
    expect(translated({ web: { ports: [on(70, '0.0.0.0')] } }).ipv6).toBeUndefined();
    expect(translated({ web: { ports, labels: { 'com.swarmkit.ipv6': 'false' } } }).ipv6).toBe('false');
  });
});

it('leaves deployed services as they are, with one note, until the user asks', () => {
  const services = ['web', 'api'].map((name) =>
    create(ServiceSchema, { spec: { annotations: { name: `shop_${name}` } } }),
  );
  const project = { web: { ports: PORTS }, api: { ports: PORTS } };
  expect(translated(project, {}, { services })).toMatchObject({
    labels: [undefined, undefined, undefined],
    notes: [expect.stringMatching(/^services.api.ports, services.web.ports: .*--new-defaults/)],
  });
  expect(translated(project, {}, { services, wantsNewDefaults: true })).toMatchObject({
    labels: ['keep', 'prefer', 'hostname'],
    notes: [],
  });
});

describe('a fixed address', () => {
  it('is reserved in its network, and what only bridges have gets one note', () => {
    const config = [...SUBNET.ipam.config, { subnet: 'fd00::/64' }];
    const network = { enable_ipv6: true, ipam: { config }, driver_opts: { 'com.docker.network.bridge.name': 'br' } };
    expect(translated({ web: at('10.5.0.9') }, network)).toMatchObject({
      labels: ['10.5.0.9', undefined, undefined],
      network: { ...SUBNET, driver_opts: {}, labels: { 'com.swarmkit.reserved-addresses': '10.5.0.9' } },
      notes: [expect.stringContaining('networks.net.driver_opts, networks.net.enable_ipv6')],
      obstacles: [],
    });
  });

  it.each([
    ['is in no subnet', { web: at('10.6.0.9') }, {}],
    ['db has 10.5.0.9 too', { web: at('10.5.0.9'), db: at('10.5.0.9') }, {}],
    ['the service has several', { web: at('10.5.0.9', { scale: 2 }) }, {}],
    ['stock manager', { web: at('10.5.0.9') }, { nodes: [] }],
  ])('is refused by name: %s', (words, services, target) => {
    const [first] = translated(services, SUBNET, target).obstacles;
    expect(first).toMatch(new RegExp(`^services.web.networks.net.ipv4_address: .*${words}`));
  });
});

it.each([
  ['host_binding_ipv4', '127.0.0.1', 1],
  ['host_binding_ipv4', '0.0.0.0', 0],
  ['enable_icc', 'false', 1],
  ['enable_icc', 'true', 0],
])('refuses an option of a bridge only if it keeps somebody out: %s=%s', (option, value, count) => {
  const driver_opts = { [`com.docker.network.bridge.${option}`]: value };
  expect(translated({}, { driver_opts }).obstacles).toHaveLength(count);
});
