import { PUBLISH_LABEL } from '../../ports/model/index.js';
import { VERSIONS_LABEL } from '../../secret-versions/model/labels.js';
import { FIRST_START_LABEL, PATIENT } from '../../start-order/model/index.js';
import { addressLabels } from './addresses.js';
import { checkClosedPorts } from './closed-ports.js';
import { hasComposeDefaults } from './defaults.js';
import { deploySection } from './deploy-section.js';
import { noteDifferences } from './differences.js';
import { withGroups } from './groups.js';
import { hardwareLabels } from './hardware.js';
import { postStartSettings } from './hooks.js';
import { checkKeys, UNCHANGED_KEYS } from './keys.js';
import { translateMounts } from './mounts.js';
import { attachmentsOf, translateNetworks } from './networks.js';
import { createsSource } from './node-paths.js';
import { hostnameOf } from './own-name.js';
import { usesOf } from './payloads.js';
import { constraintsOf, type DeployTarget } from './placement.js';
import { translatePorts } from './ports.js';
import { mapValues, picked, type NamedService, type Payload, type Project, type ProjectService } from './project.js';
import type { Remarks } from './remarks.js';
import { securityOptionsOf } from './security.js';
import type { StackFile, StackService } from './stack-file.js';
import { environmentOf } from './templates.js';

/** Versions that stay of a secret or config. With the label, its data may change. */
const VERSIONS_KEPT = '3';

/** Turns a Compose project into a stack file. Secrets and configs must be files by now. */
export function translate(project: Project, site: DeployTarget, remarks: Remarks): StackFile {
  checkKeys(project, remarks);
  const file = {
    services: mapValues(project.services, (service, name) =>
      translateService({ name, service, project }, site, remarks),
    ),
    networks: translateNetworks(project, site, remarks),
    volumes: project.volumes ?? {},
    secrets: mapValues(project.secrets, translatePayload),
    configs: mapValues(project.configs, translatePayload),
  };
  return withGroups(file, project, site, remarks);
}

function translateService(member: NamedService, site: DeployTarget, remarks: Remarks): StackService {
  const { service } = member;
  checkClosedPorts(member, site, remarks);
  noteDifferences(member, site, remarks);
  const { open, onAddress } = translatePorts(member, remarks);
  const hooks = postStartSettings(member, remarks);
  return {
    image: service.image,
    ...picked(service, UNCHANGED_KEYS),
    ...(service.healthcheck?.disable === true ? { healthcheck: { disable: true } } : {}),
    credential_spec: mayRunOnWindows(service, site) ? service.credential_spec : undefined,
    security_opt: securityOptionsOf(service.security_opt, site.directory),
    hostname: hostnameOf(member, site, remarks),
    entrypoint: entrypointOf(member, remarks),
    environment: {
      ...environmentOf(member, site, remarks),
      ...hooks.environment,
    },
    labels: {
      ...hardwareLabels(member, remarks),
      ...addressLabels(member, site, remarks),
      [PUBLISH_LABEL]: onAddress.join(',') || undefined,
      [FIRST_START_LABEL]: hasComposeDefaults(member, site) ? PATIENT : undefined,
      ...hooks.labels,
      ...service.labels,
    },
    ports: open,
    networks: attachmentsOf(member),
    extra_hosts: extraHostsOf(service),
    volumes: translateMounts(member, (mount) => createsSource(member, mount, site), remarks),
    secrets: usesOf(member, 'secrets', site, remarks),
    configs: usesOf(member, 'configs', site, remarks),
    // Compose leaves out limits of 0.
    ulimits: mapValues(service.ulimits, (limit) =>
      typeof limit === 'number' ? limit : { soft: 0, hard: 0, ...limit },
    ),
    deploy: deploySection(member, site, [...constraintsOf(member, site, remarks), ...hooks.constraints]),
  };
}

/** On Linux, Compose ignores a credential spec, and an engine refuses it. */
function mayRunOnWindows({ platform = '' }: ProjectService, { nodes }: DeployTarget): boolean {
  return platform.startsWith('windows') || nodes.some(({ description }) => description?.platform?.os === 'windows');
}

/** In a spec an empty list means the image's entrypoint. Engines take one empty word for none. */
function entrypointOf({ name, service }: NamedService, remarks: Remarks): ProjectService['entrypoint'] {
  if (service.entrypoint?.length !== 0) return service.entrypoint;
  if ((service.command ?? []).length === 0) {
    remarks.refuse(`services.${name}.entrypoint`, "a task without it loses the image's CMD too: write that as command");
  }
  return [''];
}

function extraHostsOf({ extra_hosts: hosts = [] }: ProjectService): readonly string[] {
  const entries = Array.isArray(hosts)
    ? hosts.map((entry: string) => entry.replace('=', ':'))
    : Object.entries(hosts).map(([name, address]) => `${name}:${address}`);
  return entries.sort();
}

function translatePayload(payload: Payload): object {
  const { name, external, driver, labels } = payload;
  if (external === true) return { name, external };
  return {
    ...picked(payload, ['name', 'file', 'driver', 'driver_opts', 'template_driver']),
    labels: driver === undefined ? { [VERSIONS_LABEL]: VERSIONS_KEPT, ...labels } : labels,
  };
}
