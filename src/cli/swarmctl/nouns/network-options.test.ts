import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  Control,
  isIngressNetwork,
  MTU_OPTION,
  NetworkSchema,
  NodeRole,
  NodeSchema,
  NodeStatus_State,
  TaskSchema,
  TaskState,
  type Network,
} from '../../../api/index.js';
import { encryptionFindings } from '../../../features/encryption/model/findings.js';
import { NETWORK_OPTIONS_LABEL } from '../../../features/encryption/model/index.js';
import { bindService, createClient, LocalChannel } from '../../../rpc/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { by } from '../../../store/index.js';
import { TestWorld } from '../world.test-helper.js';

const ENCRYPT = 'cluster update --network-opt encrypted';
const SUBNET = { subnet: '10.0.0.0/24', gateway: '10.0.0.1' };
const CALL = { signal: new AbortController().signal };

let world: TestWorld;

const networks = (): readonly Network[] => world.store.view((tx) => tx.find('network', by.all()));
const ingress = (): Network => networks().find(isIngressNetwork)!;
const cluster = () => world.store.view((tx) => tx.get('cluster', 'cluster1'))!;
const findings = () => world.store.view((tx) => encryptionFindings(tx, 0));
const optionsOf = (name: string) =>
  networks().find(({ spec }) => spec?.annotations?.name === name)?.spec?.driverConfig?.options;

async function ok(command: string): Promise<string> {
  const { code, out, err } = await world.run(command);
  expect(code, err).toBe(0);
  return out + err;
}

function putNode(id: string, engineVersion: string, abilities: readonly number[], role = NodeRole.WORKER) {
  const description = { hostname: id, engine: { engineVersion, labels: abilityLabels(abilities) } };
  return world.put('node', create(NodeSchema, { id, role, description, status: { state: NodeStatus_State.READY } }));
}

function putTask(state: TaskState): Promise<void> {
  const fields = { desiredState: TaskState.REMOVE, status: { state }, networks: [{ network: ingress() }] };
  return world.put('task', create(TaskSchema, { id: 'task1', nodeId: 'ours', ...fields }));
}

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await putNode('ours', '28.5.0', [PROTOCOL_LEVEL], NodeRole.MANAGER);
  const annotations = { name: 'mesh', labels: { team: 'a' } };
  const spec = { annotations, ingress: true, driverConfig: { options: { other: 'x' } }, ipam: { driver: {} } };
  await world.put('network', create(NetworkSchema, { id: 'first', spec, ipam: { configs: [SUBNET] } }));
});

describe('default options of networks', () => {
  it('reach each new overlay network, whose own values win, and no other', async () => {
    await ok('network create --name before --driver overlay');
    await ok(`${ENCRYPT} --network-opt ${MTU_OPTION}=1280`);
    await ok('network create --name bare');
    await ok(`network create --name own --driver Overlay --opts ${MTU_OPTION}=1400,encrypted=false`);
    await ok('network create --name local --driver bridge');
    expect(['before', 'bare', 'own', 'local'].map(optionsOf)).toEqual([
      {},
      { encrypted: '', [MTU_OPTION]: '1280' },
      { encrypted: 'false', [MTU_OPTION]: '1400' },
      {},
    ]);
    expect(findings()).toMatchObject([{ what: expect.stringMatching(/in network before$/) }]);
  });

  it('name the networks that stay encrypted when the option is removed', async () => {
    await ok(ENCRYPT);
    await ok('network create --name shop_default');
    expect(await ok('cluster update --network-opt-rm encrypted')).toContain('Still encrypted: shop_default. To change');
  });

  it('are shown, and removed one by one', async () => {
    expect(await ok('cluster inspect')).toMatch(/Network options *: none\n/);
    await ok(ENCRYPT);
    await ok(`cluster update --network-opt ${MTU_OPTION}=1280`);
    expect(await ok('cluster inspect')).toContain(`: ${MTU_OPTION}=1280, encrypted\n`);
    await ok('cluster update --network-opt-rm encrypted');
    expect(optionsOf('mesh')).toEqual({ other: 'x', [MTU_OPTION]: '1280' });
    await ok(`cluster update --network-opt-rm ${MTU_OPTION}`);
    await ok('network create --name after --driver overlay');
    expect([optionsOf('mesh'), optionsOf('after')]).toEqual([{ other: 'x' }, {}]);
    expect([cluster().spec?.annotations?.labels, findings()]).toEqual([{}, []]);
  });

  it.each([
    ['--network-opt encrypt', `"encrypt" is not allowed; write encrypted or ${MTU_OPTION}=BYTES`],
    ['--network-opt encrypted=false', 'to turn it off: --network-opt-rm encrypted'],
    [`--network-opt ${MTU_OPTION}`, 'from 1280 to 9000'],
    [`--network-opt ${MTU_OPTION}=1279`, 'from 1280 to 9000'],
    [`--network-opt ${MTU_OPTION}=9001`, 'from 1280 to 9000'],
    [`--network-opt ${MTU_OPTION}=2e3`, 'from 1280 to 9000'],
    ['--network-opt-rm mtu', `write encrypted or ${MTU_OPTION}`],
    ['--network-opt encrypted --network-opt-rm encrypted', 'it is also given to --network-opt-rm'],
    ['--network-opt encrypted --keep-images soon', '--keep-images'],
  ])('stay as they are after %s', async (flags, words) => {
    const before = cluster();
    expect(await world.run(`cluster update --taskhistory 3 ${flags}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining(words),
    });
    expect(cluster()).toBe(before);
  });

  it('outlast a client that writes all labels, and are checked by the manager too', async () => {
    await ok(ENCRYPT);
    const write = (labels: Record<string, string>, set?: Record<string, string>) =>
      createClient(Control, world.connect()).updateCluster(
        {
          clusterId: 'cluster1',
          clusterVersion: cluster().meta?.version,
          spec: { annotations: { name: 'default', labels } },
          networkOptions: set && { set },
        },
        CALL,
      );
    await write({ a: 'b' });
    await expect(write({ [NETWORK_OPTIONS_LABEL]: '' })).rejects.toThrow('swarmctl cluster update --network-opt');
    await expect(write({}, { encrypt: '' })).rejects.toThrow('"encrypt" is not allowed');
    expect(cluster().spec?.annotations?.labels).toEqual({ a: 'b', [NETWORK_OPTIONS_LABEL]: 'encrypted' });
  });

  it('are refused if the leader does not know them', async () => {
    const older = bindService(Control, {
      listClusters: async () => ({ clusters: [cluster()] }),
      updateCluster: async () => ({ cluster: cluster() }),
    });
    world.channel = new LocalChannel([older], () => undefined);
    expect(await world.run(ENCRYPT)).toMatchObject({ code: 1, err: expect.stringContaining('runs stock Docker') });
  });

  it('come with a warning about managers that would ignore them', async () => {
    await putNode('old', '26.1.5', [], NodeRole.MANAGER);
    expect(await ok(ENCRYPT)).toContain('warning: manager old runs stock Docker');
    expect(findings()).toMatchObject([{ code: 'encryption-ignored', severity: 'note' }]);
  });
});

describe('the ingress network', () => {
  it('is replaced once, and keeps its name, labels, subnet and other options', async () => {
    expect(await ok(ENCRYPT)).toContain('Network mesh was created again');
    const replaced = ingress();
    expect(networks()).toHaveLength(1);
    expect(replaced.id).not.toBe('first');
    expect(replaced.spec).toMatchObject({
      annotations: { name: 'mesh', labels: { team: 'a' } },
      driverConfig: { name: 'overlay', options: { encrypted: '', other: 'x' } },
      ipam: { configs: [SUBNET] },
    });
    await ok(`${ENCRYPT}=true`);
    expect([ingress(), findings()]).toEqual([replaced, []]);
  });

  it('stays while a service publishes a port, until the command is repeated', async () => {
    await ok('service create --name web --image nginx --ports 8080:80 --publish-mode ingress --detach');
    expect(await ok(ENCRYPT)).toMatch(/published ports of web\..*\nStill unencrypted: mesh\./);
    expect(ingress().id).toBe('first');
    await ok('service rm web');
    await ok('cluster update --taskhistory 3');
    expect(ingress().id).toBe('first');
    await ok(ENCRYPT);
    expect(optionsOf('mesh')).toHaveProperty('encrypted');
  });

  it('is replaced when the tasks of a removed service have stopped', async () => {
    await putTask(TaskState.RUNNING);
    expect((await world.runInTime(ENCRYPT)).err).toContain('Repeat this command when they have stopped');
    expect(ingress().id).toBe('first');
    world.clock.setTimer(3_000, () => void putTask(TaskState.SHUTDOWN));
    expect((await world.runInTime(ENCRYPT)).err).toMatch(/^Waiting for[^]*was created again/);
  });

  it('is not created in a swarm that has none', async () => {
    await ok('network rm mesh');
    await ok(ENCRYPT);
    expect(networks()).toEqual([]);
  });
});

describe('encryption of the whole swarm', () => {
  it.each(['25.0.13', '25.0.14', '28.2.2', '28.10.0+dfsg1', '29.2.0'])('is refused with stock %s', async (version) => {
    await putNode('stock', version, []);
    expect(await world.run(ENCRYPT)).toMatchObject({ code: 1, err: expect.stringContaining('stock (Docker 2') });
    expect([ingress().id, cluster().spec?.annotations?.labels]).toEqual(['first', {}]);
  });

  it.each(['20.10.24+dfsg1', '25.0.12', '25.0.15', '28.2.1', '29.2.1', 'dev'])('allows stock %s', async (version) => {
    await putNode('stock', version, []);
    await ok(ENCRYPT);
  });

  it('names an incompatible engine that joins later, and can still be turned off', async () => {
    await ok(ENCRYPT);
    await putNode('late', '28.3.0', []);
    expect(findings()).toMatchObject([{ severity: 'warning', what: expect.stringContaining('late (Docker 28.3.0)') }]);
    await ok('cluster update --network-opt-rm encrypted');
  });

  it('has a note with the networks in clear text, and the steps for each kind', async () => {
    await ok('network create --name shop_default --label com.docker.stack.namespace=shop');
    await ok('network create --name proxy');
    await ok('service create --name web --image nginx --ports 8080:80 --publish-mode ingress --detach');
    expect(findings()).toEqual([]);
    await ok(ENCRYPT);
    expect(findings()).toMatchObject([
      {
        severity: 'note',
        what: 'traffic between nodes is not encrypted in network mesh, proxy, shop_default',
        action: expect.stringMatching(
          /stack shop: docker stack rm.*proxy: .*docker network rm.*--network-opt encrypted$/,
        ),
      },
    ]);
  });
});
