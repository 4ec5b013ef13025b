import {
  ContainerSpecSchema,
  create,
  Mount_Type,
  PlacementPreferenceSchema,
  PlacementSchema,
  PlatformSchema,
  ServiceSpecSchema,
  type ServiceSpec,
} from '../../src/api/index.js';
import { CALL, type Target } from './target.js';

/** The target's service with this many entries in each list of its spec. Creates the objects to which they refer. */
export async function withLongLists({ swarm: { control }, service }: Target, size: number): Promise<ServiceSpec> {
  const list = <T>(make: (at: number) => T): T[] => Array.from({ length: size }, (_, at) => make(at + 1));
  const words = (prefix: string): string[] => list((at) => `${prefix}${at}`);
  const pairs = (prefix: string) => Object.fromEntries<string>(list((at) => [`${prefix}${at}`, '1'] as const));
  const address = (at: number): string => `10.${100 + (at >> 8)}.${at & 255}.0`;
  const named = (at: number) => ({ annotations: { name: `listed${at}` }, data: new Uint8Array(1) });
  const file = (name: string) => ({ case: 'file' as const, value: { name, uid: '0', gid: '0' } });
  const secrets = await Promise.all(
    list(async (at) => (await control.createSecret({ spec: named(at) }, CALL)).secret?.id ?? ''),
  );
  const configs = await Promise.all(
    list(async (at) => (await control.createConfig({ spec: named(at) }, CALL)).config?.id ?? ''),
  );
  const networks = await Promise.all(
    list(
      async (at) =>
        (await control.createNetwork({ spec: { annotations: named(at).annotations } }, CALL)).network?.id ?? '',
    ),
  );
  const container = create(ContainerSpecSchema, {
    image: 'web:1',
    labels: pairs('label'),
    command: words('word'),
    args: words('word'),
    env: list((at) => `V${at}=1`),
    groups: words('group'),
    mounts: list((at) => ({ type: Mount_Type.VOLUME, source: `listed${at}`, target: `/files/${at}` })),
    secrets: secrets.map((secretId, at) => ({ secretId, secretName: `listed${at + 1}`, target: file(`secret${at}`) })),
    configs: configs.map((configId, at) => ({ configId, configName: `listed${at + 1}`, target: file(`config${at}`) })),
    hosts: list((at) => `${address(at)} host${at}`),
    dnsConfig: { nameservers: list(address), search: words('domain'), options: words('option') },
    healthcheck: { test: ['CMD', ...words('word')] },
    sysctls: pairs('net.setting'),
    capabilityAdd: words('CAP_A'),
    capabilityDrop: words('CAP_B'),
    ulimits: list((at) => ({ name: `limit${at}` })),
  });
  const placement = create(PlacementSchema, {
    constraints: words('node.labels.a!='),
    preferences: words('node.labels.a').map((spreadDescriptor) =>
      create(PlacementPreferenceSchema, { Preference: { case: 'spread', value: { spreadDescriptor } } }),
    ),
    platforms: list((at) => create(PlatformSchema, { os: at === 1 ? 'linux' : `os${at}` })),
  });
  const { name = '', labels = {} } = service?.spec?.annotations ?? {};
  return create(ServiceSpecSchema, {
    annotations: { name, labels: { ...labels, ...pairs('label') }, indices: list((at) => ({ key: `key${at}` })) },
    mode: { case: 'replicated' as const, value: { replicas: 1n } },
    task: {
      runtime: { case: 'container' as const, value: container },
      placement,
      logDriver: { name: 'json-file', options: pairs('option') },
      networks: networks.map((target) => ({ target })),
    },
    endpoint: { ports: list((at) => ({ targetPort: at, publishedPort: at })) },
  });
}
