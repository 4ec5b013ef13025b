import { readFile } from 'node:fs/promises';

import { toJson } from '@bufbuild/protobuf';
import { expect } from 'vitest';

import { networkName, StackItemSchema, type ServiceSpec, type StackItem } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { Session } from '../../../src/cli/swarmctl/session.js';
import { noteWriter } from '../../../src/cli/swarmctl/stack/submit.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { readStackFile } from '../../../src/client/stack-file/read-stack-file.js';
import { asDeployed } from '../../../src/features/compose/model/as-deployed.js';
import { withNamedVolumes } from '../../../src/features/compose/model/mounts.js';
import { mountedPayloads } from '../../../src/features/compose/model/payloads.js';
import { mapValues, type Project } from '../../../src/features/compose/model/project.js';
import { Remarks } from '../../../src/features/compose/model/remarks.js';
import {
  stackText,
  withImages,
  type StackFile,
  type StackNetwork,
  type StackService,
} from '../../../src/features/compose/model/stack-file.js';
import { externalsOf, filesOf, stackItems } from '../../../src/features/compose/model/stack-items.js';
import { withSwarmNames } from '../../../src/features/compose/model/swarm-names.js';
import { translate } from '../../../src/features/compose/model/translate.js';
import { itemName } from '../../../src/features/deployments/manager/items.js';
import { withExactImages } from '../../../src/features/images/client/stack-images.js';
import { withReferences } from '../../../src/features/secret-versions/manager/index.js';
import { runDocker } from '../../../src/platform/docker-command/run-docker.js';
import { SystemClock } from '../../../src/platform/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { by } from '../../../src/store/index.js';

/**
 * Expects the specs that the docker command makes of the project's stack file.
 * @param someFile stands for every secret and config.
 */
export async function expectSpecsOfDocker(printed: string, directory: string, someFile: string): Promise<void> {
  const project = withSwarmNames(JSON.parse(printed.replaceAll('$$', '$')) as Project, new Remarks());
  const file = stackFileOf(project, directory, someFile);
  const theirs = await itemsOfDocker(project.name, file);
  const bytes = await readFile(someFile);
  const facts = { stack: project.name, contents: new Map(filesOf(file).map(({ path }) => [path, bytes])) };
  const remarks = new Remarks();
  const find = async () => ({ policy: 'keep', answer: { kind: 'unasked' } }) as const;
  const { items } = await withExactImages(stackItems(file, facts, remarks), [], { find, command: '' });
  const ours = items.map((item) =>
    withSpec(item, (spec) => {
      const old = theirs.find(
        ({ object }) => object.case === 'service' && object.value.annotations?.name === itemName(item),
      );
      return asDeployed(spec, old?.object.value as ServiceSpec, '', remarks);
    }),
  );
  expect(remarks.obstacles).toEqual([]);
  expect(byName(ours)).toEqual(byName(theirs));
}

function stackFileOf(project: Project, directory: string, file: string): StackFile {
  const payloads = (kind: 'secrets' | 'configs') =>
    mapValues(mountedPayloads(project, kind), (one) => (one.external === true ? one : { ...one, file }));
  const site = {
    directory,
    nodeId: 'n1',
    architecture: 'x86_64',
    hostnames: new Map(),
    services: [],
    nodes: [],
    records: [],
  };
  const whole = withNamedVolumes(
    { ...project, secrets: payloads('secrets'), configs: payloads('configs') },
    new Remarks(),
  );
  const translated = translate(whole, site, new Remarks());
  const built = Object.entries(project.services).filter(([, { image }]) => image === undefined);
  const services = mapValues(translated.services, withoutWhatDockerLacks);
  return withImages(
    { ...translated, services, networks: mapValues(translated.networks, withSubnetsOnly) },
    new Map(built.map(([name]) => [name, 'built:1'])),
  );
}

/** The docker command refuses or drops these settings. The comparison with Compose looks at them. */
function withoutWhatDockerLacks(service: StackService): StackService {
  const volumes = service.volumes?.map((mount) => ({ ...mount, tmpfs: { size: mount.tmpfs?.size, mode: undefined } }));
  const environment = Object.fromEntries(
    Object.entries(service.environment ?? {}).filter(([, value]) => value !== null),
  );
  const lacking = { security_opt: undefined, group_add: undefined, dns_opt: undefined, oom_score_adj: undefined };
  return { ...service, ...lacking, volumes, environment };
}

/** The docker command refuses all else that says which addresses a network has. */
function withSubnetsOnly(network: StackNetwork): StackNetwork {
  const { ipam } = network;
  return ipam?.config === undefined
    ? network
    : { ...network, ipam: { ...ipam, config: ipam.config.map(({ subnet }) => ({ subnet })) } };
}

/** With names in the place of ids. */
async function itemsOfDocker(stack: string, file: StackFile): Promise<readonly StackItem[]> {
  const world = new TestWorld();
  await world.putCluster();
  const clock = new SystemClock();
  const flags = { socket: '', resolve: true, json: false };
  const session = new Session(flags, world.connect(), world.terminal, clock, NEVER, {});
  const { control, call } = session;
  for (const [, name] of externalsOf(file, 'networks')) {
    // Only the swarm itself may name a network host or bridge.
    const spec = { annotations: { name: `the-${name}` } };
    const { network } = await control.createNetwork({ spec }, call);
    if (network?.spec?.annotations === undefined) continue;
    const named = { ...network, spec: { ...network.spec, annotations: { ...network.spec.annotations, name } } };
    await world.store.update((tx) => tx.update('network', named));
  }
  const data = Uint8Array.of(1);
  for (const [, name] of externalsOf(file, 'secrets'))
    await control.createSecret({ spec: { annotations: { name }, data } }, call);
  for (const [, name] of externalsOf(file, 'configs'))
    await control.createConfig({ spec: { annotations: { name }, data } }, call);
  const source = { stack, flags: ['--compose-file', '-'], input: stackText(file, new Map()) };
  const deps = { docker: runDocker, files: { random: new SeededRandom(9) }, version: '1' };
  const { items } = await readStackFile(session, source, deps, noteWriter(session));
  const names = new Map(
    world.store.view((tx) => tx.find('network', by.all())).map((one) => [one.id, networkName(one)]),
  );
  return items.map((item) =>
    withSpec(item, ({ task, ...spec }) => {
      const networks = (task?.networks ?? []).map((one) => ({ ...one, target: names.get(one.target) ?? one.target }));
      return withReferences({ ...spec, task: task && { ...task, networks } }, (_table, { name }) => ({ name, id: '' }));
    }),
  );
}

function withSpec(item: StackItem, change: (spec: ServiceSpec) => ServiceSpec): StackItem {
  return item.object.case === 'service'
    ? { ...item, object: { case: 'service', value: change(item.object.value) } }
    : item;
}

function byName(items: readonly StackItem[]): object {
  return Object.fromEntries(
    items.map((item) => [`${item.object.case} ${itemName(item)}`, toJson(StackItemSchema, item)]),
  );
}
