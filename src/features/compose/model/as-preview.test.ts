import { expect, it } from 'vitest';
import { asPreview, checkHostPaths } from './as-preview.js';
import type { Project } from './project.js';
import { Remarks } from './remarks.js';

function preview(parts: Partial<Project> & Record<string, unknown>) {
  const remarks = new Remarks();
  const project = asPreview({ name: 'pr-1', services: {}, ...parts }, remarks);
  checkHostPaths(project, remarks);
  return { project, remarks };
}

it.each([
  ['shop.test:8080/api, *.shop.test', 'pr-1.shop.test:8080/api, *.pr-1.shop.test'],
  ['pr-1.p.test api-PR-1.p.test:81', 'pr-1.p.test api-PR-1.p.test:81'],
  ['pr-12.p.test', 'pr-1.pr-12.p.test'],
  ['', ''],
])('gives the host label "%s" names of its own', (written, expected) => {
  const { project, remarks } = preview({ services: { web: { deploy: { labels: { 'com.swarmkit.host': written } } } } });
  expect(project.services['web']?.deploy?.labels).toEqual({ 'com.swarmkit.host': expected });
  expect(remarks.notes).toHaveLength(written === expected ? 0 : 1);
});

it('leaves out what would collide with production, and says so', () => {
  const labels = {
    'com.swarmkit.cron': '@daily',
    'com.swarmkit.cron.zone': 'UTC',
    'com.swarmkit.host.redirect': 'a.test',
  };
  const { project, remarks } = preview({
    services: {
      web: {
        ports: [{ target: 80 }],
        labels: { 'traefik.enable': 'true', caddy_0: 'shop.test', team: 'a' },
        networks: { back: { aliases: ['w'], ipv4_address: '10.1.0.2' } },
        deploy: { labels },
      },
      'pg-backup': { scale: 0 },
    },
    volumes: { pg: { name: 'fixed', labels: { 'com.swarmkit.backup': '@daily' } } },
    networks: { back: { name: 'fixed', ipam: { config: [{ subnet: '10.1.0.0/24' }] } } },
    secrets: { key: { name: 'fixed', file: '/key' } },
    'x-swarmkit-folders': { './data': { name: 'shop_data', from: '/srv', send: 'once' } },
  });
  expect(project).toEqual({
    name: 'pr-1',
    services: { web: { labels: { team: 'a' }, networks: { back: { aliases: ['w'] } }, deploy: { labels: {} } } },
    volumes: { pg: { name: 'pr-1_pg', labels: {} } },
    networks: { back: { name: 'pr-1_back' } },
    secrets: { key: { name: 'pr-1_key', file: '/key' } },
    configs: {},
    'x-swarmkit-folders': { './data': { send: 'once' } },
  });
  expect(remarks.notes).toEqual([expect.stringMatching(/services.web.ports.*: left out of a preview$/)]);
});

it('says that reservations do not count, and keeps them so that no task is replaced', () => {
  const deploy = { resources: { reservations: { cpus: 1 } } };
  const { project, remarks } = preview({ services: { db: { mem_reservation: 1024 }, web: { deploy } } });
  expect(project.services).toMatchObject({ db: { mem_reservation: 1024 }, web: { deploy } });
  expect(remarks.notes).toEqual([
    'services.db.mem_reservation, services.web.deploy.resources.reservations: left out of a preview',
  ]);
});

it('builds under its own name, also for services that only name the image', () => {
  const { services } = preview({
    services: {
      web: { build: {}, image: 'hub.test/shop', pull_policy: 'always' },
      worker: { image: 'hub.test/shop:latest' },
      db: { image: 'postgres' },
    },
  }).project;
  expect(Object.values(services).map(({ image, pull_policy }) => pull_policy ?? image)).toEqual([
    'pr-1-web',
    'pr-1-web',
    'postgres',
  ]);
});

it('names the key of everything that it would share', () => {
  const bind = (source: string) => ({ type: 'bind', source, target: source, read_only: true });
  const { remarks } = preview({
    services: { web: { volumes: [bind('/srv'), bind('/etc/localtime')] } },
    volumes: { a: { name: 'shop_pg', external: true }, b: { name: 'b', driver_opts: { type: 'nfs' } } },
    networks: { edge: { name: 'edge', external: true } },
  });
  expect(remarks.obstacles.map((line) => line.split(':')[0])).toEqual([
    'networks.edge.external',
    'volumes.a.external',
    'services.web.volumes',
    'volumes.b',
  ]);
});
