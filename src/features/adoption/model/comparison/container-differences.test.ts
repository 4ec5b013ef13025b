import type { MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  create,
  NetworkSpecSchema,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  type TaskSpecSchema,
} from '../../../../api/index.js';
import { containerDifferences } from './container-differences.js';
import type { InspectedContainer, Settings } from './engine-settings.js';

const ID = 'c'.repeat(64);
const OF_PROJECT = { 'com.docker.compose.project': 'app' };

/** What a case changes in a container of Compose, and in a task that is the same. */
interface Changes {
  readonly config?: Settings;
  readonly host?: Settings;
  readonly mounts?: InspectedContainer['Mounts'];
  readonly endpoint?: Settings;
  readonly network?: Settings;
  readonly taskConfig?: Settings;
  readonly taskHost?: Settings;
  readonly container?: object;
  readonly task?: MessageInitShape<typeof TaskSpecSchema>;
}

function differences(changes: Changes): readonly string[] {
  const endpoint = { IPAddress: '172.18.0.2', Aliases: ['web', ID.slice(0, 12)], GwPriority: 0, ...changes.endpoint };
  const running = {
    Id: ID,
    Image: 'sha256:1',
    Config: { Image: 'web', Hostname: ID.slice(0, 12), AttachStdout: true, Labels: OF_PROJECT, ...changes.config },
    HostConfig: { NetworkMode: 'app_default', Dns: [], RestartPolicy: { Name: 'unless-stopped' }, ...changes.host },
    Mounts: changes.mounts ?? [],
    NetworkSettings: { Networks: { app_default: endpoint } },
  };
  const labels = { ...OF_PROJECT, 'com.docker.compose.network': 'default' };
  const spec = create(ServiceSpecSchema, {
    annotations: { name: 'shop_web', labels: { 'com.docker.stack.namespace': 'shop' } },
    task: {
      runtime: { case: 'container', value: { ...changes.container } },
      networks: [{ target: 'shop_default', aliases: ['web'] }],
      ...(changes.task as object),
    },
  });
  const network = create(NetworkSpecSchema, {
    annotations: { name: 'shop_default' },
    driverConfig: { name: 'overlay' },
  });
  return containerDifferences({
    running,
    networks: { app_default: { Name: 'app_default', Driver: 'bridge', Labels: labels, ...changes.network } },
    task: {
      Config: { Hostname: 'web.task-{{.Task.Slot}}', StopTimeout: 10, ...changes.taskConfig },
      HostConfig: { Isolation: 'default', Dns: null, ...changes.taskHost },
    },
    spec,
    stack: { replacements: { [ID]: spec }, networks: [network] },
  });
}

const bind = (Destination: string, RW = false) => ({ Type: 'bind', Source: `/srv${Destination}`, Destination, RW });
const volume = (Name: string) => ({ Type: 'volume', Name, Destination: '/data', RW: true });
const config = (name: string) => ({ target: { case: 'file', value: { name } } });

describe('a task is the same as a container', () => {
  it.each<[string, Changes]>([
    ['without settings', {}],
    ['with capabilities in another form', { host: { CapAdd: ['b', 'A'] }, taskHost: { CapAdd: ['CAP_A', 'CAP_B'] } }],
    ['with a rounded number of CPUs', { host: { NanoCpus: 300_000_011 }, taskHost: { NanoCpus: 300_000_000 } }],
    [
      'with security options in another form',
      {
        host: { SecurityOpt: ['no-new-privileges', 'seccomp={"a":1}', 'apparmor:docker-default'] },
        taskHost: { SecurityOpt: ['seccomp={ "a": 1 }\n', 'no-new-privileges=true'] },
      },
    ],
    ['after an upgrade of the engine', { host: { MaskedPaths: ['/a'] }, taskHost: { MaskedPaths: ['/a', '/b'] } }],
    ['with an unknown key that both have', { host: { Novel: 'x', Unset: '' }, taskHost: { Novel: 'x' } }],
    [
      'with shm_size as a tmpfs',
      {
        host: { ShmSize: 2 ** 27 },
        taskHost: { Mounts: [{ Type: 'tmpfs', Target: '/dev/shm', TmpfsOptions: { SizeBytes: 2 ** 27 } }] },
      },
    ],
    [
      'with a folder as configs',
      {
        mounts: [bind('/site')],
        container: { configs: [config('/site/index.html')] },
        taskHost: { Mounts: [{ Type: 'tmpfs', Target: '/site', ReadOnly: true }] },
      },
    ],
    ["with an image's volume", { mounts: [volume('a'.repeat(64))], taskConfig: { Volumes: { '/data': {} } } }],
    ['with a link to a service', { endpoint: { Links: ['app-web-1:web', 'app-web-1:web-1'] } }],
    [
      'with a GPU that the swarm assigns',
      { host: { DeviceRequests: [{ Count: 1 }] }, container: { labels: { 'com.swarmkit.gpus': '1' } } },
    ],
  ])('%s', (_, changes) => {
    expect(differences(changes)).toEqual([]);
  });
});

describe('a difference is named', () => {
  it.each<[string, Changes]>([
    ['user: 1000 -> unset', { config: { User: '1000' } }],
    ['read_only: true -> unset', { host: { ReadonlyRootfs: true } }],
    ['privileged: unset -> true', { taskHost: { Privileged: true } }],
    ['hostname: mail -> unset', { config: { Hostname: 'mail' } }],
    ['stop_grace_period: 0s -> 10s', { config: { StopTimeout: 0 } }],
    ['mem_limit: 64M -> unset', { host: { Memory: 2 ** 26, MemorySwap: 2 ** 27 } }],
    ['sysctls: net.a=1 -> unset', { host: { Sysctls: { 'net.a': '1' } } }],
    ['MaskedPaths: unset -> true', { taskHost: { MaskedPaths: ['/a'] } }],
    ['restart: always -> no', { task: { restart: { condition: RestartPolicy_RestartCondition.NONE } } }],
    ['NovelLimit: 5 -> unset', { host: { NovelLimit: 5 } }],
    ['network app_default: NovelSwitch: true -> unset', { network: { NovelSwitch: true } }],
    ['removed mounts: /conf', { mounts: [bind('/conf')] }],
    ['removed mounts: /tmp', { host: { Tmpfs: { '/tmp': '' } } }],
    ['new mounts: /a.ini', { container: { configs: [config('a.ini')] } }],
    [
      'mount /conf: read-only -> writable',
      { mounts: [bind('/conf')], taskHost: { Mounts: [{ Type: 'bind', Source: '/srv/conf', Target: '/conf' }] } },
    ],
    [
      'mount /data: volume a -> volume b',
      { mounts: [volume('a')], taskHost: { Mounts: [{ Type: 'volume', Source: 'b', Target: '/data' }] } },
    ],
    [
      'mount /tmp: size: 1024 -> unset',
      { host: { Tmpfs: { '/tmp': 'size=1k' } }, taskHost: { Mounts: [{ Type: 'tmpfs', Target: '/tmp' }] } },
    ],
    ['network app_default: internal: true -> unset', { network: { Internal: true } }],
    ['network app_default: driver: macvlan -> overlay', { network: { Driver: 'macvlan' } }],
    ['network app_default: removed aliases: www', { endpoint: { Aliases: ['web', 'www'] } }],
    ['ipv4_address: 10.0.0.9 -> unset', { endpoint: { IPAMConfig: { IPv4Address: '10.0.0.9' } } }],
    ['removed links: mail', { endpoint: { Links: ['postfix:mail'] } }],
  ])('%s', (text, changes) => {
    expect(differences(changes)).toEqual([text]);
  });

  it('for other networks', () => {
    const texts = differences({ task: { networks: [{ target: 'host' }] } });
    expect(texts).toEqual(['removed networks: app_default', 'new networks: host']);
  });

  it('without any value that may be a secret', () => {
    const texts = differences({
      config: { Cmd: ['sesame'], Healthcheck: { Test: ['sesame'] }, Labels: { ...OF_PROJECT, a: 'sesame', b: '' } },
      host: { LogConfig: { Config: { token: 'sesame', tag: 'a' } }, Novel: { Key: 'sesame' } },
      endpoint: { NovelKey: 'sesame' },
      taskConfig: { Cmd: ['open sesame'], Entrypoint: ['sesame'], Labels: { a: 'other', c: 'sesame' } },
      taskHost: { LogConfig: { Config: { tag: 'a' } } },
    });
    expect(texts).toEqual([
      'command changes',
      'entrypoint is added',
      'healthcheck is removed',
      'logging.options changes: token',
      'Novel is removed',
      'changed labels: a',
      'removed labels: b',
      'added labels: c',
      'network app_default: NovelKey is removed',
    ]);
  });
});
