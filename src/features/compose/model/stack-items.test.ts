import { expect, it } from 'vitest';
import { containerOfSpec, type ServiceSpec } from '../../../api/index.js';
import { securityOptions } from '../../../executors/docker/containers/privileges.js';
import type { Named, Project } from './project.js';
import { Remarks } from './remarks.js';
import { stackItems } from './stack-items.js';
import { withSwarmNames } from './swarm-names.js';
import { translate } from './translate.js';

const TARGET = {
  directory: '/p',
  nodeId: 'n',
  architecture: 'x86_64',
  hostnames: new Map(),
  services: [],
  nodes: [],
  records: [],
};

function specsOf(services: Named<object>, networks: Project['networks'] = {}) {
  const remarks = new Remarks();
  const file = translate(withSwarmNames({ name: 'shop', services, networks }, remarks), TARGET, remarks);
  const contents = new Map(Object.entries({ '/p/a.json': Buffer.from('{}'), '/p/bad': Buffer.from('{') }));
  const specs = stackItems(file, { stack: 'shop', contents }, remarks).flatMap(({ object }): readonly ServiceSpec[] =>
    object.case === 'service' ? [object.value] : [],
  );
  return { specs, obstacles: remarks.obstacles };
}

it.each([
  [['no-new-privileges'], ['no-new-privileges=true']],
  [['no-new-privileges:false', 'seccomp=builtin', 'apparmor:docker-default'], []],
  [
    ['label:type:svirt_t', 'label=level:s0:c1,c2'],
    ['label=level:s0:c1,c2', 'label=type:svirt_t'],
  ],
  [
    ['seccomp:a.json', 'apparmor=unconfined'],
    ['seccomp={}', 'apparmor=unconfined'],
  ],
])('gives the engine security_opt %j as %j', (security_opt, wanted) => {
  const { specs, obstacles } = specsOf({ web: { security_opt } });
  expect([securityOptions(containerOfSpec(specs[0]?.task)?.privileges), obstacles]).toEqual([wanted, []]);
});

it.each<[object, string]>([
  [{ security_opt: ['apparmor=mine'] }, 'security_opt.0: tasks support only no-new-privileges, '],
  [{ security_opt: ['seccomp=bad'] }, 'security_opt.0: /p/bad is not JSON'],
  [{ tmpfs: ['/run:suid'] }, 'tmpfs.0: tasks support only size, mode, exec and ro: remove suid'],
  [{ deploy: { mode: 'daemon' } }, 'deploy.mode: a swarm has no "daemon": write one of replicated, global, '],
  [{ deploy: { update_config: { order: 'constructor' } } }, 'deploy.update_config.order: a swarm has no "constructor"'],
  [{ deploy: { restart_policy: { delay: '-1s' } } }, 'deploy.restart_policy.delay: write a duration of 0s or more'],
  [{ mem_limit: '-1' }, 'deploy.resources.limits.memory: a swarm does not accept -1'],
  [{ volumes: [{ type: 'image', source: 'i', target: '/i' }] }, 'volumes.0.type: a swarm has no "image"'],
])('refuses %j by its key', (web, text) => {
  expect(specsOf({ web }).obstacles).toEqual([expect.stringContaining(`services.web.${text}`)]);
});

it('gives names with a dot a form for the swarm, in all references too', () => {
  const { specs, obstacles } = specsOf(
    {
      'app.test': { networks: { 'a.b': null } },
      side: { network_mode: 'service:app.test', depends_on: { 'app.test': { condition: 'service_started' } } },
    },
    { 'a.b': { name: 'shop_a.b' } },
  );
  expect(obstacles).toEqual([]);
  expect(specs).toMatchObject([
    {
      annotations: { name: 'shop_app-test' },
      task: { networks: [{ target: 'shop_a-b', aliases: ['app.test', 'app-test'] }] },
    },
    { annotations: { labels: { 'com.swarmkit.after': 'app-test' } } },
  ]);
});

it('refuses a network for which Compose prints no name', () => {
  const networks = JSON.parse('{ "back": {} }') as Project['networks'];
  expect(specsOf({ web: {} }, networks).obstacles).toEqual([
    'networks.back.name: it is empty: write a name, or remove the key',
  ]);
});

it('refuses two services that would get one name', () => {
  expect(specsOf({ 'a-b': {}, 'a.b': {} }).obstacles).toEqual([
    'services.a.b: in a swarm it is named a-b, and so is a-b: rename one',
  ]);
});

it('reads each service equally often, however many the project has', () => {
  const readsOf = (count: number): number => {
    let reads = 0;
    const build = {
      get context() {
        return `${++reads && 'app'}`;
      },
    };
    specsOf(Object.fromEntries(Array.from({ length: count }, (_, at) => [`s${at}`, { build }])));
    return reads / count;
  };
  expect(readsOf(60)).toBe(readsOf(3));
});
