import { HOOK_KEYS } from '../../hooks/model/index.js';
import type { Named, Project } from './project.js';
import type { Remarks } from './remarks.js';

/** The keys of a service that are copied into the stack file unchanged. */
export const UNCHANGED_KEYS = words(`cap_add cap_drop command dns dns_opt dns_search group_add healthcheck init
  isolation logging oom_score_adj read_only stdin_open stop_grace_period stop_signal sysctls tty user working_dir`);

const TRANSLATED_KEYS =
  words(`build configs container_name cpus credential_spec depends_on deploy devices entrypoint environment
  extra_hosts gpus hostname image labels links mem_limit mem_reservation network_mode networks pids_limit platform ports
  pid post_start privileged pull_policy restart scale secrets security_opt shm_size tmpfs ulimits volumes`);

/**
 * The keys of a service that are accepted and not translated. Compose has applied them already, or they change nothing
 * in a running application.
 */
const IGNORED_KEYS = words('attach develop env_file expose extends label_file profiles');

/**
 * The keys that are accepted at each location of a project, where `*` is any name or list element. Any other key is
 * refused, because the translation would lose it.
 */
const KNOWN_KEYS: Named<readonly string[]> = {
  '': words('name version services networks volumes secrets configs'),
  'services.*': [...UNCHANGED_KEYS, ...TRANSLATED_KEYS, ...IGNORED_KEYS],
  'services.*.deploy.resources.reservations.devices.*': words('capabilities count driver'),
  'services.*.depends_on.*': words('condition required restart'),
  'services.*.gpus.*': words('capabilities count driver'),
  'services.*.networks.*': words('aliases driver_opts ipv4_address ipv6_address'),
  'services.*.ports.*': words('app_protocol host_ip mode name protocol published target'),
  'services.*.post_start.*': HOOK_KEYS,
  'services.*.volumes.*': words('bind consistency read_only source target tmpfs type volume'),
  'services.*.volumes.*.bind': words('create_host_path propagation selinux'),
  'services.*.volumes.*.tmpfs': words('mode size'),
  'services.*.volumes.*.volume': words('nocopy subpath'),
  'networks.*': words('attachable driver driver_opts enable_ipv6 external internal ipam labels name'),
  'networks.*.ipam': words('config driver'),
  'networks.*.ipam.config.*': words('aux_addresses gateway ip_range subnet'),
  'volumes.*': words('driver driver_opts external labels name'),
};

const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [
    /^(mac_address|link_local_ips)$/,
    'the swarm chooses it: remove it, and use the name of the service, or ipv4_address',
  ],
  [/^cpu/, 'a swarm limits only the number of CPUs: use cpus'],
  [/^mem|^oom/, 'a stack limits only the amount of memory: use mem_limit'],
  [/^(ipc|uts|cgroup|userns_mode)$/, 'tasks share no namespaces: remove it, or leave this service to docker compose'],
  [/^volumes_from$/, 'tasks do not see other containers: mount the same named volume in both services'],
  [/^external_links$/, 'tasks do not see other containers: join both to an external overlay network'],
  [/^runtime$/, "tasks use the engine's default runtime: remove it, and set default-runtime on the nodes, or use gpus"],
  [
    /^pre_start$/,
    'make it a service of its own, and wait for that in depends_on with condition: service_completed_successfully',
  ],
  [/^pre_stop$/, 'tasks run no hook before they stop: let the entrypoint run the command on the stop signal'],
  [/^device_ids$/, 'the swarm chooses the GPUs: use count'],
];

/** Refuses every key that a deployment would drop. */
export function checkKeys(project: Project, remarks: Remarks): void {
  for (const [location, known] of Object.entries(KNOWN_KEYS)) {
    for (const { path, key, value } of entriesAt(project, location === '' ? [] : location.split('.'))) {
      // A key with its default value can be dropped. The default of a boolean key is false, except for `enable_ipv4`.
      const isDefault = value === null || value === (key === 'enable_ipv4');
      if (known.includes(key) || key.startsWith('x-') || isDefault) continue;
      remarks.refuse(path, REMEDIES.find(([keys]) => keys.test(key))?.[1] ?? 'a stack has no such setting: remove it');
    }
  }
}

/**
 * Lists the accepted keys that none of these projects uses, such as `services.*.ports.*.mode`. Tests call it to check
 * that their cases cover every key.
 */
export function keysMissingFrom(projects: readonly object[]): readonly string[] {
  return Object.entries(KNOWN_KEYS).flatMap(([location, known]) => {
    const steps = location === '' ? [] : location.split('.');
    const used = projects.flatMap((project) => entriesAt(project, steps)).map(({ key }) => key);
    return known.filter((key) => !used.includes(key)).map((key) => [...steps, key].join('.'));
  });
}

interface Entry {
  readonly path: string;
  readonly key: string;
  readonly value: unknown;
}

function entriesAt(parent: unknown, [step, ...rest]: readonly string[], prefix = ''): readonly Entry[] {
  return Object.entries((parent ?? {}) as Named<unknown>).flatMap(([key, value]) => {
    if (step === undefined) return [{ path: prefix + key, key, value }];
    return step === '*' || step === key ? entriesAt(value, rest, `${prefix}${key}.`) : [];
  });
}

function words(text: string): readonly string[] {
  return text.split(/\s+/);
}
