import { expect, it } from 'vitest';
import { containerOfSpec, create, ServiceSchema, type ServiceSpec } from '../../../api/index.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import { asDeployed } from './as-deployed.js';
import { sparedServices } from './declare.js';
import { Remarks } from './remarks.js';
import { keysLostByDocker, type StackService } from './stack-file.js';
import { stackItems } from './stack-items.js';

const serviceOf = (keys: Partial<StackService>): StackService => ({
  image: 'i',
  labels: {},
  deploy: { labels: {} },
  ...keys,
});

function specOf(keys: Partial<StackService>, name = 'db'): ServiceSpec {
  const file = { services: { [name]: serviceOf(keys) }, networks: {}, volumes: {}, secrets: {}, configs: {} };
  return stackItems(file, { stack: 'shop' }, new Remarks()).at(-1)?.object.value as ServiceSpec;
}

function next(keys: Partial<StackService>, deployed: ServiceSpec | undefined) {
  const remarks = new Remarks();
  const spec = asDeployed(specOf(keys), deployed, 'db', remarks);
  return { spec, noted: remarks.noted.map(({ key }) => key) };
}

const tmpfs = (mode?: number) => ({ volumes: [{ type: 'tmpfs', target: '/cache', tmpfs: { mode } }] });
const partOf = (subpath?: string) => ({
  volumes: [{ type: 'volume', source: 'pg', target: '/pg', volume: { subpath } }],
});
const LOST = { environment: { UNSET: null }, ...tmpfs(0o1777), oom_score_adj: 5 };
const DEFAULTS = { deploy: { labels: { [DEFAULTS_LABEL]: 'true' } } };

it('gives a service what docker stack loses', () => {
  const exact = { env: ['UNSET'], mounts: [{ tmpfsOptions: { mode: 0o1777 } }], oomScoreAdj: 5n };
  expect(containerOfSpec(specOf(LOST).task)).toMatchObject(exact);
  for (const deployed of [undefined, specOf(LOST), specOf(tmpfs())])
    expect(next(LOST, deployed)).toEqual({ spec: specOf(LOST), noted: [] });
});

it("takes the shell's value out of an empty variable, also where it is deployed", () => {
  const { spec } = next({ environment: { KEY: '' } }, specOf({ environment: { KEY: 'a=b' } }));
  expect(containerOfSpec(spec.task)?.env).toEqual(['KEY=']);
});

it.each<[string, ServiceSpec | undefined, string, number]>([
  ['is new', undefined, 'a', 0],
  ['has another one', specOf(partOf('b')), 'a', 0],
  ['may have lost it to docker 27', specOf(partOf()), '', 1],
  ['cannot have lost it', specOf({ ...partOf(), ...DEFAULTS }), 'a', 0],
  ['has lost it, and got the new defaults', next({ ...partOf('a'), ...DEFAULTS }, specOf(partOf())).spec, '', 1],
])('sets a subpath as far as is safe if the service %s', (_what, deployed, subpath, notes) => {
  const { spec, noted } = next({ ...partOf('a'), ...DEFAULTS }, deployed);
  expect([containerOfSpec(spec.task)?.mounts[0]?.volumeOptions?.subpath, noted.length]).toEqual([subpath, notes]);
});

it('keeps the deployed orders of files, hosts and ports', () => {
  const using = (...numbers: number[]) => ({
    secrets: numbers.map((number) => ({ source: 's', target: `f${number}` })),
    extra_hosts: numbers.map((number) => `h${number}:10.0.0.1`),
    ports: numbers.map((target) => ({ target })),
  });
  expect(next(using(1, 2), specOf(using(2, 1))).spec).toEqual(specOf(using(2, 1)));
});

it('adds no empty limits for a limit on processes', () => {
  const { spec } = next({ deploy: { labels: {}, resources: { limits: { pids: 9 } } } }, specOf({}));
  expect([spec.task?.resources?.limits, containerOfSpec(spec.task)?.pidsLimit]).toEqual([undefined, 9n]);
});

it('names what a printed stack file cannot say', () => {
  const service = serviceOf({ ...LOST, volumes: [...LOST.volumes, ...partOf('a').volumes], security_opt: [] });
  expect(keysLostByDocker(service)).toEqual(['environment.UNSET', 'oom_score_adj', 'the mode of a tmpfs', 'subpath']);
});

it('spares the services whose profile is off, with the backups of their volumes', () => {
  const backup = (key: string) =>
    specOf({ deploy: { labels: { 'com.swarmkit.backup.of': `shop_${key}` } } }, `${key}-backup`);
  const deployTarget = {
    services: [specOf(partOf()), backup('pg'), backup('gone')].map((spec) => create(ServiceSchema, { spec })),
  };
  expect(sparedServices({ name: 'shop', services: { web: {} } }, ['db', 'web'], deployTarget)).toEqual([
    'shop_db',
    'shop_pg-backup',
  ]);
});
