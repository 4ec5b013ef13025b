import { create, DEFAULT_IPAM_DRIVER, OVERLAY_DRIVER, StackItemSchema, type StackItem } from '../../../api/index.js';
import type { Named } from './project.js';
import type { Remarks } from './remarks.js';
import { profilePathsOf } from './security.js';
import { attachmentsIn, serviceSpecOf } from './service-spec.js';
import type { StackFile, StackNetwork, StackPayload } from './stack-file.js';
import { scopeOf, type StackFacts, type StackScope } from './stack-scope.js';
import { textsOf, Values } from './values.js';

/**
 * Makes the specs of the networks, secrets, configs and services of a stack file. Each is one item of the stack.
 * Default values and the order of lists are those of `docker stack deploy`. A stack may come from that
 * command, and any difference from its specs would replace tasks.
 */
export function stackItems(given: StackFile, facts: StackFacts, remarks: Remarks): readonly StackItem[] {
  const scope = scopeOf(given, facts);
  const { services, networks, secrets, configs } = scope.file;
  const own = <T extends { readonly external?: boolean | undefined }>(declared: Named<T> = {}) =>
    Object.entries(declared).filter(([, { external }]) => external !== true);
  const used = Object.fromEntries(networkKeysOf(scope.file).map((key) => [key, networks?.[key] ?? {}]));
  return [
    ...own(used).map(([key, network]) => networkItem(scope.nameOf('networks', key), network, scope)),
    ...own(secrets).map(([key, secret]) => payloadItem('secret', scope.nameOf('secrets', key), secret, scope)),
    ...own(configs).map(([key, config]) => payloadItem('config', scope.nameOf('configs', key), config, scope)),
    ...Object.entries(services ?? {}).map(([name, service]) => {
      const value = serviceSpecOf(name, service, scope, new Values(`services.${name}`, remarks));
      return create(StackItemSchema, { object: { case: 'service', value } });
    }),
  ];
}

/**
 * Lists the files whose contents go into the specs: those of secrets, configs and seccomp profiles. `key` is the key of
 * the project that names the file, for messages.
 */
export function filesOf(file: StackFile): readonly { readonly key: string; readonly path: string }[] {
  const payloads = (['secrets', 'configs'] as const).flatMap((kind) =>
    Object.entries(file[kind]).flatMap(([key, { file: path, driver }]) =>
      path === undefined || driver !== undefined ? [] : { key: `${kind}.${key}.file`, path },
    ),
  );
  const profiles = Object.entries(file.services).flatMap(([name, { security_opt = [] }]) =>
    profilePathsOf(security_opt).map((path) => ({ key: `services.${name}.security_opt`, path })),
  );
  return [...payloads, ...profiles];
}

/**
 * Lists the external networks, secrets or configs that the services use, each as its key in the stack file and its name
 * in the swarm.
 */
export function externalsOf(
  file: StackFile,
  kind: 'networks' | 'secrets' | 'configs',
): readonly (readonly [string, string])[] {
  const keys = kind === 'networks' ? networkKeysOf(file) : Object.keys(file[kind]);
  return keys.flatMap((key) =>
    file[kind][key]?.external === true ? [[key, file[kind][key].name ?? key] as const] : [],
  );
}

/** The keys of the networks that services join. Other networks are not created. */
function networkKeysOf({ services = {} }: Partial<StackFile>): readonly string[] {
  return [...new Set(Object.values(services).flatMap((service) => Object.keys(attachmentsIn(service))))];
}

function networkItem(name: string, network: StackNetwork, scope: StackScope): StackItem {
  const { labels, driver = OVERLAY_DRIVER, driver_opts, internal = false, attachable = false, ipam } = network;
  const value = {
    annotations: { name, labels: scope.labelled(labels) },
    driverConfig: { name: driver, options: textsOf(driver_opts) },
    internal,
    attachable,
    ipam: ipam && {
      driver: { name: ipam.driver ?? DEFAULT_IPAM_DRIVER },
      configs: (ipam.config ?? []).map(({ subnet = '', ip_range = '', gateway = '', aux_addresses }) => ({
        subnet,
        range: ip_range,
        gateway,
        reserved: { ...aux_addresses },
      })),
    },
  };
  return create(StackItemSchema, { object: { case: 'network', value } });
}

function payloadItem(kind: 'secret' | 'config', name: string, payload: StackPayload, scope: StackScope): StackItem {
  const { labels, file = '', driver, driver_opts, template_driver } = payload;
  const value = {
    annotations: { name, labels: scope.labelled(labels) },
    data: scope.contents?.get(file) ?? new Uint8Array(),
    templating: template_driver === undefined ? undefined : { name: template_driver },
  };
  const driven = {
    ...value,
    driver: driver === undefined ? undefined : { name: driver, options: textsOf(driver_opts) },
  };
  return create(StackItemSchema, { object: kind === 'secret' ? { case: kind, value: driven } : { case: kind, value } });
}
