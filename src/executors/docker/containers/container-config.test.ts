import { containerSpec } from '../../../agent/exec/index.js';
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  Mount_BindOptions_Propagation,
  Mount_Type,
  PortConfig_PublishMode,
  Privileges_AppArmorOpts_AppArmorMode,
  Privileges_SeccompOpts_SeccompMode,
  MountSchema,
  NetworkSchema,
  PrivilegesSchema,
  TaskSchema,
  durationFromMs,
  type ContainerSpecSchema,
} from '../../../api/index.js';
import { createRequest, imageName } from './container-config.js';
import { checkMounts, checkMountVersions, engineMount, volumeRequests } from './mounts.js';
import { createRequestOf, networkMode, networkUses } from '../networks/networks.js';
import { copyEndpoint, copyRequest } from '../networks/overlay-copy.js';
import { ownHostsOf } from '../networks/own-hosts.js';
import { securityOptions } from './privileges.js';
import { containerStatusOf, portStatusOf } from './status.js';
import { describeEngine } from '../engine/describe.js';
import type { ContainerInspect, EngineInfo } from '../../../platform/docker-client/index.js';

type Fields<T> = Exclude<T, { $typeName: string }>;
type MountFields = Fields<MessageInitShape<typeof MountSchema>>;

function taskOf(
  container: Fields<MessageInitShape<typeof ContainerSpecSchema>>,
  fields: Fields<MessageInitShape<typeof TaskSchema>> = {},
) {
  const runtime = { case: 'container' as const, value: { image: 'app', ...container } };
  return create(TaskSchema, {
    id: 't',
    ...fields,
    spec: { ...fields.spec, runtime } as Fields<(typeof fields)['spec'] & object>,
  });
}

const LOCAL = { boundFiles: [] };
const mount = (fields: MountFields) => create(MountSchema, fields);

describe('an image', () => {
  it.each([
    ['app', 'app:latest'],
    ['app:v1', 'app:v1'],
    ['registry:5000/app', 'registry:5000/app:latest'],
    [`app@sha256:${'a'.repeat(64)}`, `app@sha256:${'a'.repeat(64)}`],
    [`sha256:${'a'.repeat(64)}`, `sha256:${'a'.repeat(64)}`],
    ['docker.io/library/app', 'app:latest'],
    ['index.docker.io/team/app:v1', 'team/app:v1'],
    [`docker.io/library/app:v1@sha256:${'a'.repeat(64)}`, `app:v1@sha256:${'a'.repeat(64)}`],
    ['NOT valid', 'NOT valid'],
  ])('%s is asked for as %s', (given, asked) => expect(imageName(given)).toBe(asked));
});

describe('a create request', () => {
  it('lets a mount hide the config at its target', () => {
    const task = taskOf({ mounts: [{ type: Mount_Type.BIND, source: '/mine', target: '/etc//app.conf' }] });
    const boundFiles = ['/etc/app.conf', '/other'].map((target) => ({ source: '/run/config', target }));
    expect(createRequest(task, { boundFiles })).toMatchObject({
      HostConfig: { Mounts: [{ Source: '/mine' }, { Target: '/other' }] },
    });
  });

  it('bind-mounts cluster volumes from the path where their plugin published them', () => {
    const mounts = [
      { type: Mount_Type.CLUSTER, source: 'data', target: '/data', readonly: true },
      { type: Mount_Type.VOLUME, source: 'own', target: '/own' },
    ];
    const task = taskOf({ mounts });
    const [mount] = containerSpec(task).mounts;
    if (mount === undefined) throw new Error('no mount');
    const request = createRequest(task, { ...LOCAL, volumes: [{ mount, path: '/state/published/v1' }] });
    expect((request as { HostConfig: { Mounts: readonly object[] } }).HostConfig.Mounts).toMatchObject([
      { Type: 'volume', Source: 'own', Target: '/own' },
      { Type: 'bind', Source: '/state/published/v1', Target: '/data', ReadOnly: true },
    ]);
  });

  it('passes block volumes as devices, not as bind mounts', () => {
    const mounts = [
      { type: Mount_Type.CLUSTER, source: 'disk', target: '/dev/disk' },
      { type: Mount_Type.CLUSTER, source: 'seen', target: '/dev/seen', readonly: true },
    ];
    const task = taskOf({ mounts });
    const volumes = containerSpec(task).mounts.map((mount) => ({ mount, path: `/p/${mount.source}`, isDevice: true }));
    const { HostConfig } = createRequest(task, { ...LOCAL, volumes }) as { HostConfig: object };
    expect(HostConfig).toMatchObject({
      Devices: [
        { PathOnHost: '/p/disk', PathInContainer: '/dev/disk', CgroupPermissions: 'rwm' },
        { PathOnHost: '/p/seen', PathInContainer: '/dev/seen', CgroupPermissions: 'r' },
      ],
    });
    expect(HostConfig).not.toHaveProperty('Mounts');
  });

  it('publishes one port of the container as often as it is asked to', () => {
    const host = (publishedPort: number) => ({
      targetPort: 80,
      publishedPort,
      publishMode: PortConfig_PublishMode.HOST,
    });
    const task = taskOf({}, { endpoint: { ports: [host(8081), host(8082), host(0)] } });
    expect(createRequest(task, LOCAL)).toMatchObject({
      HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '8081' }, { HostPort: '8082' }, { HostPort: '' }] } },
    });
  });

  it('omits fields that the task does not set, so that the image defaults apply', () => {
    const request = createRequest(taskOf({}), LOCAL);
    expect(request).not.toHaveProperty('Entrypoint');
    expect(request).not.toHaveProperty('Cmd');
    expect(request).not.toHaveProperty('Healthcheck');
    for (const field of ['Memory', 'NanoCpus', 'PidsLimit', 'Init', 'NetworkMode', 'LogConfig', 'Dns']) {
      expect(request).not.toHaveProperty(`HostConfig.${field}`);
    }
  });

  it('counts memory and swap together', () => {
    const resources = { limits: { memoryBytes: 100n }, memorySwappiness: 7n };
    const swap = (swapBytes: bigint) =>
      createRequest(taskOf({}, { spec: { resources: { ...resources, swapBytes } } }), LOCAL);
    expect(swap(50n)).toMatchObject({ HostConfig: { Memory: 100, MemorySwap: 150, MemorySwappiness: 7 } });
    expect(swap(-1n)).toMatchObject({ HostConfig: { MemorySwap: -1 } });
  });

  it('gives times of the health check in nanoseconds', () => {
    const healthcheck = {
      test: ['NONE'],
      interval: durationFromMs(1500),
      retries: 4,
      startInterval: durationFromMs(1),
    };
    expect(createRequest(taskOf({ healthcheck }), LOCAL)).toMatchObject({
      Healthcheck: { Test: ['NONE'], Interval: 1_500_000_000, Timeout: 0, Retries: 4, StartInterval: 1_000_000 },
    });
  });

  it.each([
    ['a new task', {}, undefined, 1_000],
    ['a task that stands by for an old one', { standby: {} }, undefined, 200],
    ['a task that starts beside an old one', { hasWayBack: true }, undefined, 200],
    ['a task with a start interval', { standby: {} }, durationFromMs(3_000), 3_000],
  ])('sets the time between the early probes of %s', (_what, fields, startInterval, expectedMs) => {
    const labels = { 'com.swarmkit.first-start': 'patient' };
    const task = taskOf({ labels, healthcheck: { interval: durationFromMs(30_000), startInterval } }, fields);
    expect(createRequest(task, LOCAL)).toMatchObject({ Healthcheck: { StartInterval: expectedMs * 1e6 } });
  });

  it('converts entries of the hosts file, and leaves out malformed ones', () => {
    const hosts = ['10.0.0.1 a alias', 'lonely', '::1  b'];
    expect(createRequest(taskOf({ hosts }), LOCAL)).toMatchObject({
      HostConfig: { ExtraHosts: ['a:10.0.0.1', 'b:::1'] },
    });
  });

  it('binds files of secrets read-only', () => {
    const boundFiles = [{ source: '/run/x', target: '/run/secrets/x' }];
    const mounts = [{ Type: 'bind', Source: '/run/x', Target: '/run/secrets/x', ReadOnly: true }];
    expect(createRequest(taskOf({}), { boundFiles })).toMatchObject({
      HostConfig: { Mounts: mounts },
    });
  });

  it('passes bind mounts as Mounts, so that the engine refuses missing sources', () => {
    const task = taskOf({ mounts: [{ type: Mount_Type.BIND, source: '/a', target: '/b' }] });
    expect(createRequest(task, LOCAL)).toMatchObject({ HostConfig: { Mounts: [{ Type: 'bind', Source: '/a' }] } });
    expect(createRequest(task, LOCAL)).not.toHaveProperty('HostConfig.Binds');
  });
});

describe('mounts', () => {
  it.each([
    ['invalid mount target, must be an absolute path: x', { type: Mount_Type.VOLUME, target: 'x' }],
    ['invalid bind mount source, must be an absolute path: x', { type: Mount_Type.BIND, source: 'x', target: '/x' }],
    [
      'invalid volume mount source, must not be an absolute path: /x',
      { type: Mount_Type.VOLUME, source: '/x', target: '/x' },
    ],
    ['invalid tmpfs source, source must be empty', { type: Mount_Type.TMPFS, source: 'x', target: '/x' }],
    ['invalid npipe source, source must not be empty', { type: Mount_Type.NPIPE, target: 'x' }],
    ['invalid cluster volume source', { type: Mount_Type.CLUSTER, source: '', target: '/x' }],
  ])('are refused: %s', (message, fields) => expect(() => checkMounts([mount(fields)])).toThrow(message));

  it.each([
    ['volume-subpath needs a Docker Engine with API 1.45', { volumeOptions: { subpath: 'a' } }, '1.44', '1.45'],
    ['bind-recursive=readonly needs', { bindOptions: { readonlyforcerecursive: true } }, '1.43', '1.44'],
    ['tmpfs options needs', { tmpfsOptions: { options: '[["noexec"]]' } }, '1.41', '1.46'],
  ])('are refused if the engine is too old for one of their options: %s', (message, fields, before, since) => {
    const mounts = [mount({ target: '/plain' }), mount({ target: '/x', ...fields })];
    expect(() => checkMountVersions(mounts, before)).toThrow(`mount at /x: ${message}`);
    expect(() => checkMountVersions(mounts, since)).not.toThrow();
  });

  it('keep every option', () => {
    const all = mount({
      type: Mount_Type.VOLUME,
      source: 'v',
      target: '/v',
      readonly: true,
      volumeOptions: {
        nocopy: true,
        labels: { a: '1' },
        subpath: 'sub',
        driverConfig: { name: 'd', options: { o: '2' } },
      },
    });
    expect(engineMount(all)).toEqual({
      Type: 'volume',
      Source: 'v',
      Target: '/v',
      ReadOnly: true,
      VolumeOptions: {
        NoCopy: true,
        Labels: { a: '1' },
        Subpath: 'sub',
        DriverConfig: { Name: 'd', Options: { o: '2' } },
      },
    });
    expect(volumeRequests([all])).toEqual([{ Name: 'v', Driver: 'd', DriverOpts: { o: '2' }, Labels: { a: '1' } }]);
    const tmpfs = mount({
      type: Mount_Type.TMPFS,
      target: '/t',
      tmpfsOptions: { sizeBytes: 5n, mode: 0o700, options: '[["exec"]]' },
    });
    expect(engineMount(tmpfs)).toMatchObject({ TmpfsOptions: { SizeBytes: 5, Mode: 0o700, Options: [['exec']] } });
    const broken = mount({ type: Mount_Type.TMPFS, target: '/t', tmpfsOptions: { options: 'no json' } });
    expect(engineMount(broken).TmpfsOptions).not.toHaveProperty('Options');
  });
});

describe('security options', () => {
  it('match the privileges of the task', () => {
    const privileges = create(PrivilegesSchema, {
      credentialSpec: { source: { case: 'registry', value: 'k' } },
      selinuxContext: { disable: true, user: 'u', role: 'r', level: 'l', type: 't' },
      seccomp: { mode: Privileges_SeccompOpts_SeccompMode.CUSTOM, profile: Buffer.from('{}') },
      apparmor: { mode: Privileges_AppArmorOpts_AppArmorMode.DISABLED },
      noNewPrivileges: true,
    });
    expect(securityOptions(privileges)).toEqual([
      'credentialspec=registry://k',
      'label=disable',
      'label=user:u',
      'label=role:r',
      'label=level:l',
      'label=type:t',
      'seccomp={}',
      'apparmor=unconfined',
      'no-new-privileges=true',
    ]);
    const unconfined = create(PrivilegesSchema, { seccomp: { mode: Privileges_SeccompOpts_SeccompMode.UNCONFINED } });
    expect(securityOptions(unconfined)).toEqual(['seccomp=unconfined']);
    expect(securityOptions(create(PrivilegesSchema))).toEqual([]);
    expect(securityOptions(undefined)).toEqual([]);
  });
});

describe('networks', () => {
  const predefined = {
    network: { spec: { annotations: { name: 'host', labels: { 'com.docker.swarm.predefined': 'true' } } } },
  };
  const ingress = { network: { spec: { annotations: { name: 'ingress' }, ingress: true } } };
  const own = (name: string) => ({
    network: { id: `id-${name}`, spec: { annotations: { name } } },
    addresses: ['10.0.0.5/24', 'fd00::5/64'],
    aliases: ['a'],
  });

  it('predefined networks are used by name, the ingress network is left out', () => {
    const task = taskOf({}, { networks: [ingress, predefined] });
    expect(networkMode(task, [])).toBe('host');
    expect(networkUses(task, false)).toEqual([]);
  });

  it('the container is created with the first network', () => {
    const task = taskOf({}, { networks: [own('one'), own('two')] });
    expect(createRequest(task, { ...LOCAL, networks: networkUses(task, false) })).toMatchObject({
      HostConfig: { NetworkMode: 'one' },
      NetworkingConfig: {
        EndpointsConfig: { one: { IPAMConfig: { IPv4Address: '10.0.0.5', IPv6Address: 'fd00::5' }, Aliases: ['a'] } },
      },
    });
  });

  it('a network with --config-from gets no labels', () => {
    const spec = { annotations: { name: 'vlan' }, configFrom: { case: 'network', value: 'settings' } } as const;
    const [request] = networkUses(taskOf({}, { networks: [{ network: { spec } }] }), true).map(createRequestOf);
    expect(request).toMatchObject({ Name: 'vlan', ConfigFrom: { Network: 'settings' } });
    expect(request).not.toHaveProperty('Labels');
  });

  const overlay = create(NetworkSchema, {
    id: 'a1',
    spec: { annotations: { name: 'app' }, internal: true },
    driverState: { name: 'overlay', options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' } },
    ipam: { configs: [{ subnet: '10.0.1.0/24', gateway: '10.0.1.1/24' }] },
  });

  it('an endpoint keeps its address when it moves to a copy without a pool, and back', () => {
    const request = { Name: 'overlay-a1', Driver: 'ours', Internal: true, IPAM: { Driver: 'null' } };
    expect(copyRequest(overlay, 'ours', false)).toMatchObject(request);
    const given = { IPAMConfig: { IPv4Address: '10.0.1.5' }, Aliases: ['db'], DriverOpts: { mine: '1' } };
    const moved = copyEndpoint(overlay, given, false);
    expect(moved).toMatchObject({ IPAMConfig: null, DriverOpts: { 'com.swarmkit.address': '10.0.1.5/24' } });
    expect(copyEndpoint(overlay, moved, true)).toMatchObject(given);
  });

  it('the address in the ingress network stands for the hostname only if there is no other', () => {
    const networks = [
      { ...ingress, addresses: ['10.0.0.7/24'] },
      { network: overlay, addresses: ['10.0.1.5/24'] },
    ];
    const uses = networkUses(taskOf({}, { networks }), true);
    expect(ownHostsOf(uses)).toEqual({ hidden: '10.0.0.7' });
    for (const use of uses) expect(ownHostsOf([use])).toBeUndefined();
  });
});

describe('data from the engine', () => {
  it('a container becomes a status and a list of ports without duplicates', () => {
    const container = {
      Id: 'abc',
      State: { Status: 'running', Pid: 5, ExitCode: 0 },
      NetworkSettings: {
        Ports: {
          '80/tcp': [
            { HostPort: '32768', HostIp: '0.0.0.0' },
            { HostPort: '32768', HostIp: '::' },
          ],
          '53/udp': [{ HostPort: '53' }],
          '81/tcp': null,
        },
      },
    } as unknown as ContainerInspect;
    expect(containerStatusOf(container)).toMatchObject({ containerId: 'abc', pid: 5, exitCode: 0 });
    const ports = portStatusOf(container).ports.map(({ targetPort, publishedPort, protocol }) => [
      targetPort,
      publishedPort,
      protocol,
    ]);
    expect(ports).toEqual([
      [53, 53, 1],
      [80, 32_768, 0],
    ]);
  });

  it('plugins are sorted and without duplicates', () => {
    const info: EngineInfo = {
      Name: 'n',
      Architecture: 'x86_64',
      OSType: 'linux',
      NCPU: 2,
      MemTotal: 10,
      ServerVersion: '1',
      Labels: ['a=b=c', 'bad'],
      Plugins: { Volume: ['local'], Network: ['overlay', 'bridge'], Authorization: null, Log: null },
    };
    const plugins = [
      { Name: 'new', Enabled: true, Config: { Interface: { Types: ['docker.networkdriver/1.0'] } } },
      {
        Name: 'old',
        Enabled: true,
        Config: { Interface: { Types: [{ Prefix: 'docker', Capability: 'volumedriver' }] } },
      },
      { Name: 'csi', Enabled: true, Config: { Interface: { Types: ['docker.csinode/1.0', 'other.thing/1.0'] } } },
      { Name: 'off', Enabled: false, Config: { Interface: { Types: ['docker.logdriver/1.0'] } } },
    ];
    const description = describeEngine({ ...info, SecurityOptions: ['name=selinux'] }, plugins, {
      engineAddr: '',
      stateDir: '',
      labels: { mine: '1' },
      hostname: 'h',
    });
    expect(description.hostname).toBe('h');
    expect(description.engine?.labels).toEqual({
      a: 'b=c',
      mine: '1',
      'com.swarmkit.can.containers': 'true',
      'com.swarmkit.can.one-offs': 'true',
      'com.swarmkit.can.selinux': 'true',
    });
    expect(description.engine?.plugins.map(({ type, name }) => `${type}/${name}`)).toEqual([
      'Network/bridge',
      'Network/new',
      'Network/overlay',
      'Volume/local',
      'Volume/old',
      'csinode/csi',
    ]);
  });
});

it.each([
  [{ createmountpoint: true }, undefined],
  [{ nonrecursive: true }, 'rprivate'],
  [{ propagation: Mount_BindOptions_Propagation.RSLAVE }, 'rslave'],
])('leaves the propagation to the engine only where it creates the source: %j', (bindOptions, Propagation) => {
  const mount = create(MountSchema, { source: '/', target: '/host', bindOptions });
  expect(engineMount(mount).BindOptions).toMatchObject({ Propagation });
});
