import { ScalarType, type DescField, type DescMessage } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { create, PlanServiceResponseSchema, ServiceSpecSchema, type ServiceSpec } from '../../../api/index.js';
import { describeChanges, specChanges } from './changes.js';
import { changeLine, planText } from './plan-text.js';
import { shownPlan } from './shown-plan.js';
import { diffSpecs } from './spec-diff.js';

type Init = object;

const container = (value: object): Init => ({ task: { runtime: { case: 'container', value } } });
const labels = (values: Record<string, string>): Init => ({ annotations: { labels: values } });
const replicas = (count: bigint): Init => ({ mode: { case: 'replicated', value: { replicas: count } } });
const ports = (...list: object[]): Init => ({ endpoint: { ports: list } });
const cifs = (source: string, o: string): Init =>
  container({ mounts: [{ source, target: '/d', volumeOptions: { driverConfig: { options: { o } } } }] });
const secret = (secretId: string, secretName: string, mode = 0o444): Init =>
  container({ secrets: [{ secretId, secretName, target: { case: 'file', value: { name: 'key', mode } } }] });
const pinned = (tag: string, digit: string): Init => ({
  ...container({ image: `${tag}@sha256:${digit.repeat(64)}` }),
  ...labels({ 'com.docker.stack.image': tag }),
});

function lines(before: Init, after: Init, showValues = false): readonly string[] {
  const view = { showValues, networkName: (id: string) => ({ n1: 'shop_front' })[id] };
  return specChanges(create(ServiceSpecSchema, before), create(ServiceSpecSchema, after), view).map(changeLine);
}

it.each<[readonly string[], Init, Init]>([
  [['~ image: web:1 -> web:2'], pinned('web:1', 'a'), pinned('web:2', 'b')],
  [['~ image: web:1@sha256:aaaaaaaaaaaa -> web:1@sha256:bbbbbbbbbbbb'], pinned('web:1', 'a'), pinned('web:1', 'b')],
  [
    ['~ command: (hidden)', '+ entrypoint: (hidden)'],
    container({ args: ['a'] }),
    container({ command: ['sh'], args: ['b'] }),
  ],
  [
    ['~ variable A: (hidden)', '- variable B: (hidden)', '+ variable C'],
    container({ env: ['A=1', 'B=2', 'SAME=1'] }),
    container({ env: ['A=2', 'SAME=1', 'C'] }),
  ],
  [['~ order of the variables'], container({ env: ['A=1', 'B=2'] }), container({ env: ['B=2', 'A=1'] })],
  [
    ['+ health check: (hidden)', '+ health check retries: 3'],
    {},
    container({ healthcheck: { test: ['CMD'], retries: 3 } }),
  ],
  [['+ label env: (hidden)', '+ label constructor: (hidden)'], {}, labels({ env: 'A=1', constructor: 'x' })],
  [['+ container label db.url: (hidden)'], {}, container({ labels: { 'db.url': 'x' } })],
  [
    ['+ label com.swarmkit.cron: 0 3 * * *'],
    {},
    labels({ 'com.swarmkit.cron': '0 3 * * *', 'com.swarmkit.auto': 'x' }),
  ],
  [['~ replicas: 2 -> 0'], replicas(2n), replicas(0n)],
  [
    ['~ port 8080: 80 -> 81', '+ port 53/udp: 53'],
    ports({ publishedPort: 8080, targetPort: 80 }),
    ports({ publishedPort: 8080, targetPort: 81 }, { publishedPort: 53, targetPort: 53, protocol: 1 }),
  ],
  [['~ mount /d: a -> b', '~ mount /d driver option o: (hidden)'], cifs('a', 'password=1'), cifs('b', 'password=2')],
  [
    ['~ mount /d: /mnt/d -> shop_d'],
    container({ mounts: [{ source: '/mnt/d', target: '/d', bindOptions: { createmountpoint: true } }] }),
    container({ mounts: [{ type: 1, source: 'shop_d', target: '/d', volumeOptions: { labels: { a: 'b' } } }] }),
  ],
  [['~ data of secret key'], secret('1', 'shop_key'), secret('2', 'shop_key')],
  [['~ secret key: a -> b', '~ secret key mode: 0444 -> 0400'], secret('1', 'a'), secret('2', 'b', 0o400)],
  [
    ['- network n2', '+ network shop_front'],
    { task: { networks: [{ target: 'n2' }] } },
    { task: { networks: [{ target: 'n1' }] } },
  ],
  [
    ['+ resources limits CPUs: 0.5', '+ resources limits memory: 512 MiB'],
    {},
    { task: { resources: { limits: { nanoCpus: 500_000_000n, memoryBytes: 2n ** 29n } } } },
  ],
  [
    ['+ placement constraints: node.role==worker, node.labels.token==(hidden)'],
    {},
    { task: { placement: { constraints: ['node.role==worker', 'node.labels.token==abc'] } } },
  ],
  [['+ update delay: 5s', '+ update order: start-first'], {}, { update: { order: 1, delay: { seconds: 5n } } }],
  [['~ forced restart'], {}, { task: { forceUpdate: 1n } }],
])('words a change as %j', (expected, before, after) => {
  expect(lines(before, after)).toEqual(expected);
});

it('shows all values on request, except a registry login', () => {
  const spec = (pw: string) => container({ args: ['-p', pw], env: [`PW=${pw}`], pullOptions: { registryAuth: pw } });
  expect(lines(spec('a'), spec('b'), true)).toEqual([
    '~ command: ["-p","a"] -> ["-p","b"]',
    '~ variable PW: a -> b',
    '~ registry login: (hidden)',
  ]);
});

it('hides a field that only a newer leader knows', () => {
  const changes = describeChanges([{ field: 'update.webHook', before: '"a"', after: '["b",{"c":"d"}]' }]);
  expect(changes.map(changeLine)).toEqual(['~ update web hook: (hidden) -> (hidden), (hidden)']);
});

it('keeps the fields of JSON and the shape of their values', () => {
  const spec = create(ServiceSpecSchema, container({ image: 'web', args: ['-p', 'x'], env: ['PW=x'], tty: true }));
  expect(planOf(undefined, spec).changes).toMatchObject([
    { field: 'task.container.image', before: '', after: '"web"' },
    { field: 'task.container.args', after: '["(hidden)","(hidden)"]' },
    { field: 'task.container.env', after: '["PW=(hidden)"]' },
    { field: 'task.container.tty', after: 'true' },
  ]);
});

describe('with a marker in each text of a spec in turn', () => {
  const places = placesIn(ServiceSpecSchema, '');

  /** The places whose marker is in the text or the JSON of a plan that adds, changes or removes it. */
  function showing(marker: string): readonly string[] {
    return places.flatMap(({ path, fill }) => {
      const [marked, other, empty] = [fill(marker), fill('other'), {}].map((init) => create(ServiceSpecSchema, init));
      const plans = [planOf(empty, marked!), planOf(other, marked!), planOf(marked, empty!)];
      const printed = plans.map((plan) => planText(plan) + JSON.stringify([plan.changes, plan.differences])).join();
      const encoded = Buffer.from(marker).toString('base64');
      return printed.includes('MARKER') || printed.includes(encoded) ? [path] : [];
    });
  }

  const NAMES = [
    'annotations.name',
    ...['image', 'hostname', 'dir', 'user', 'groups', 'stopSignal', 'mounts.source', 'mounts.target']
      .concat(['mounts.volumeOptions.driverConfig.name', 'mounts.volumeOptions.subpath', 'dnsConfig.nameservers'])
      .concat(['secretId', 'secretName', 'file.name', 'file.uid', 'file.gid'].map((name) => `secrets.${name}`))
      .concat(['configId', 'configName', 'file.name', 'file.uid', 'file.gid'].map((name) => `configs.${name}`))
      .concat(['capabilityAdd', 'capabilityDrop', 'ulimits.name'])
      .map((name) => `task.container.${name}`),
    ...['limits', 'reservations'].map((name) => `task.resources.${name}.generic.discreteResourceSpec.kind`),
    ...['constraints', 'preferences.spread.spreadDescriptor', 'platforms.architecture', 'platforms.os'].map(
      (name) => `task.placement.${name}`,
    ),
    'task.logDriver.name',
    ...['target', 'aliases', 'addresses'].flatMap((name) => [`networks.${name}`, `task.networks.${name}`]),
  ];

  it('only the fields that name something show it', () => {
    expect(places.length).toBeGreaterThan(NAMES.length + 25);
    expect(showing('MARKER').toSorted()).toEqual(NAMES.toSorted());
  });

  it('no other field shows it, whatever surrounds it', () => {
    const around = fc.string({ unit: fc.constantFrom(...'="\\\n@:/ .{[a1'.split('')), maxLength: 6 });
    const property = fc.property(around, around, (start, end) => {
      expect(NAMES).toEqual(expect.arrayContaining([...showing(`${start}MARKER${end}`)]));
    });
    fc.assert(property, { numRuns: 20 });
  });

  it('no control character reaches the text', () => {
    for (const { fill } of places) {
      const spec = create(ServiceSpecSchema, fill('\u001b[31m\u009b\r\u202e'));
      const plan = create(PlanServiceResponseSchema, { changes: [...diffSpecs(undefined, spec)] });
      expect(planText(shownPlan(plan, true))).toMatch(/^[ -~\n]+$/);
    }
  });
});

function planOf(before: ServiceSpec | undefined, after: ServiceSpec) {
  return shownPlan(create(PlanServiceResponseSchema, { changes: [...diffSpecs(before, after)] }));
}

interface Place {
  readonly path: string;
  /** A message that has only this text. */
  readonly fill: (text: string) => object;
}

/** Every field of text or bytes below a message. */
function placesIn(message: DescMessage, prefix: string): readonly Place[] {
  return message.fields.flatMap((field) => {
    const path = prefix + field.jsonName;
    if (field.message !== undefined) {
      return placesIn(field.message, `${path}.`).map((inner) => ({
        path: inner.path,
        fill: (text: string) => withField(field, inner.fill(text)),
      }));
    }
    if (field.scalar === ScalarType.BYTES) return [{ path, fill: (text) => withField(field, Buffer.from(text)) }];
    if (field.scalar !== ScalarType.STRING) return [];
    return [{ path, fill: (text) => withField(field, field.name === 'env' ? `NAME=${text}` : text) }];
  });
}

function withField({ fieldKind, localName, oneof }: DescField, value: unknown): object {
  if (oneof !== undefined) return { [oneof.localName]: { case: localName, value } };
  return { [localName]: fieldKind === 'list' ? [value] : fieldKind === 'map' ? { key: value } : value };
}
