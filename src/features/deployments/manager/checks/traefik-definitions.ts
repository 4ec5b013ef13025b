// The names that the labels of a service define for Traefik.
import { containerLabelsOf, containerOfSpec, imageOfSpec, nameOf, type Service } from '../../../../api/index.js';
import { by, type Index, type ReadTransaction } from '../../../../store/index.js';
import { TRAEFIK_IMAGE } from '../../../proxy/model/own-traefik.js';

const DEFINITION = /^traefik\.(http|tcp|udp)\.(router|middleware|service)s\.([^.]+)\.(.+)$/i;

/** The key under which {@link NAMES} lists the instances of Traefik. */
const READER = 'reader';

const NAMES: Index<Service> = {
  keys: (service) => [...namesOf(service), ...(isTraefik(service) ? [READER] : [])],
  same: (a, b) => a.spec === b.spec,
};

/** A router, middleware or service of Traefik, as the labels of one service define it. */
export interface Definition {
  /** The swarm service that has the labels. */
  readonly owner: Service;
  /** Traefik's provider `swarm` reads the labels of services, and `docker` those of containers. */
  readonly provider: 'swarm' | 'docker';
  readonly protocol: string;
  readonly kind: string;
  readonly name: string;
  readonly settings: Record<string, string>;
  readonly rules: readonly string[];
  readonly isEnabled: boolean;
}

/** The stored services that define a Traefik name of one of these, and the instances of Traefik that may read them. */
export function traefikNeighbours(tx: ReadTransaction, services: readonly Service[]): readonly Service[] {
  const names = services.flatMap(namesOf);
  return names.length === 0 ? [] : tx.find('service', by.or(...[...names, READER].map((name) => by.key(NAMES, name))));
}

function namesOf(service: Service): readonly string[] {
  return allDefinitionsOf(service).map(fullName);
}

export function fullName({ provider, protocol, kind, name }: Definition): string {
  return [provider, protocol, kind, name].join();
}

export function allDefinitionsOf(service: Service): readonly Definition[] {
  return [...definitionsOf(service, 'swarm'), ...definitionsOf(service, 'docker')];
}

function definitionsOf(owner: Service, provider: Definition['provider']): readonly Definition[] {
  const labels = provider === 'swarm' ? (owner.spec?.annotations?.labels ?? {}) : containerLabelsOf(owner.spec?.task);
  const enable = labels['traefik.enable']?.toLowerCase();
  const entries = Object.entries(enable === 'false' ? {} : labels).flatMap(([label, value]) => {
    const [, protocol = '', kind = '', name, setting = ''] = DEFINITION.exec(label) ?? [];
    if (name === undefined) return [];
    return { protocol: protocol.toLowerCase(), kind: kind.toLowerCase(), name, setting: setting.toLowerCase(), value };
  });
  const rules = entries.flatMap(({ setting, value }) => (setting === 'rule' ? value : []));
  const groups = Map.groupBy(entries, ({ protocol, kind, name }) => [protocol, kind, name].join());
  return [...groups.values()].map((own) => {
    const { protocol = '', kind = '', name = '' } = own[0] ?? {};
    // A router without a `service` setting routes to its owner's Traefik service. Fill in that default, so that two
    // routers with the same labels but different targets count as different.
    const service = entries.find((one) => one.kind === 'service' && one.protocol === protocol)?.name ?? nameOf(owner);
    const given = Object.fromEntries(own.map(({ setting, value }) => [setting, value]));
    const settings = kind === 'router' ? { service, ...given } : given;
    return { owner, provider, protocol, kind, name, settings, rules, isEnabled: enable === 'true' };
  });
}

export function isTraefik({ spec }: Service): boolean {
  return (
    TRAEFIK_IMAGE.test(imageOfSpec(spec?.task)) ||
    flagsAndVariables(spec).some((word) => word.startsWith('--providers.'))
  );
}

export function flagsAndVariables(spec: Service['spec']): readonly string[] {
  const { command = [], args = [], env = [] } = containerOfSpec(spec?.task) ?? {};
  return [...command, ...args, ...env];
}
