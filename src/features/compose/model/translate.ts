import { isWithin } from '../../../base/index.js';
import { abilityConstraint, HOOKS_ABILITY } from '../../../specs/abilities.js';
import { RELABEL_LABEL } from '../../../specs/labels.js';
import { HOOK_KEYS, hookSettings, type Hook } from '../../hooks/model/index.js';
import { PUBLISH_LABEL } from '../../ports/model/index.js';
import { VERSIONS_LABEL } from '../../secret-versions/model/labels.js';
import { FIRST_START_LABEL, PATIENT } from '../../start-order/model/index.js';
import { addressLabels } from './addresses.js';
import { checkClosedPorts } from './closed-ports.js';
import { withDatabasePorts } from './database-ports.js';
import { withStartFirst } from './start-first.js';
import { hasComposeDefaults } from './defaults.js';
import { deploySection } from './deploy-section.js';
import { noteDifferences } from './differences.js';
import { withGroups } from './groups.js';
import { hardwareLabels } from './hardware.js';
import { hostnameOf } from './hostname.js';
import { checkKeys, UNCHANGED_KEYS } from './keys.js';
import { relabelsFor, translateMounts } from './mounts.js';
import { attachmentsOf, translateNetworks } from './networks.js';
import { payloadMountsOf } from './payloads.js';
import { constraintsOf, deployedContainer, namesItsNode, pinnedNodeOf, type DeployTarget } from './placement.js';
import { translatePorts } from './ports.js';
import {
  isGlobal,
  mapValues,
  picked,
  type Mount,
  type NamedService,
  type Payload,
  type Project,
  type ProjectService,
} from './project.js';
import type { Remarks } from './remarks.js';
import { securityOptionsOf } from './security.js';
import type { StackFile, StackService } from './stack-file.js';
import { environmentOf } from './templates.js';

/**
 * The value of the versions label: how many versions of a secret or config the swarm keeps. Only with that label may a
 * deployment change the data of an existing secret or config.
 */
const VERSIONS_KEPT = '3';

/**
 * Turns a Compose project into a stack file. Each secret and config that is not external must have a `file` by now, as
 * `ComposeCli.read` ensures.
 */
export function translate(written: Project, deployTarget: DeployTarget, remarks: Remarks): StackFile {
  checkKeys(written, remarks);
  const project = withStartFirst(withDatabasePorts(written, deployTarget, remarks), deployTarget);
  const file = {
    services: mapValues(project.services, (service, name) =>
      translateService({ name, service, project }, deployTarget, remarks),
    ),
    networks: translateNetworks(project, deployTarget, remarks),
    volumes: project.volumes ?? {},
    secrets: mapValues(project.secrets, translatePayload),
    configs: mapValues(project.configs, translatePayload),
  };
  return withGroups(file, project, deployTarget, remarks);
}

function translateService(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): StackService {
  const { service } = namedService;
  checkClosedPorts(namedService, deployTarget, remarks);
  noteDifferences(namedService, deployTarget, remarks);
  const { open, onAddress } = translatePorts(namedService, remarks);
  const hooks = postStartSettings(namedService, remarks);
  const payloads = payloadMountsOf(namedService, deployTarget, remarks);
  return {
    image: service.image,
    ...picked(service, UNCHANGED_KEYS),
    ...(service.healthcheck?.disable === true ? { healthcheck: { disable: true } } : {}),
    credential_spec: mayRunOnWindows(service, deployTarget) ? service.credential_spec : undefined,
    security_opt: securityOptionsOf(service.security_opt, deployTarget.directory),
    hostname: hostnameOf(namedService, deployTarget, remarks),
    entrypoint: entrypointOf(namedService, remarks),
    environment: {
      ...environmentOf(namedService, deployTarget, remarks),
      ...hooks.environment,
    },
    labels: {
      ...hardwareLabels(namedService, remarks),
      ...addressLabels(namedService, deployTarget, remarks),
      [RELABEL_LABEL]: relabelsFor(namedService, deployTarget.nodes),
      [PUBLISH_LABEL]: onAddress.join(',') || undefined,
      [FIRST_START_LABEL]: hasComposeDefaults(namedService, deployTarget) ? PATIENT : undefined,
      ...hooks.labels,
      ...payloads.labels,
      ...service.labels,
    },
    ports: open,
    networks: attachmentsOf(namedService),
    extra_hosts: extraHostsOf(service),
    volumes: translateMounts(namedService, (mount) => createsSource(namedService, mount, deployTarget), remarks),
    secrets: payloads.secrets,
    configs: payloads.configs,
    // Compose does not print a limit that is 0, so a missing `soft` or `hard` means 0.
    ulimits: mapValues(service.ulimits, (limit) =>
      typeof limit === 'number' ? limit : { soft: 0, hard: 0, ...limit },
    ),
    deploy: deploySection(namedService, deployTarget, [
      ...constraintsOf(namedService, deployTarget, remarks),
      ...hooks.constraints,
    ]),
  };
}

/**
 * Whether the service may run on a Windows node. Only then is its `credential_spec` kept: on Linux, Compose ignores
 * that key, but an engine refuses it.
 */
function mayRunOnWindows({ platform = '' }: ProjectService, { nodes }: DeployTarget): boolean {
  return platform.startsWith('windows') || nodes.some(({ description }) => description?.platform?.os === 'windows');
}

/**
 * Translates `entrypoint`. An empty list, which removes the image's entrypoint, becomes `['']`, which engines read as
 * no entrypoint. In a spec, an empty list would mean the image's entrypoint.
 */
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

/**
 * A constraint that keeps tasks with hooks on nodes that run hooks. A stock leader does not know hooks, but obeys it.
 */
const KNOWS_HOOKS = abilityConstraint(HOOKS_ABILITY);

/** Translates the `post_start` hooks of a service into the labels, variables and constraints that its spec needs. */
export function postStartSettings(
  { name, service }: NamedService,
  remarks: Remarks,
): ReturnType<typeof hookSettings> & { readonly constraints: readonly string[] } {
  const hooks = (service.post_start ?? []).map((written, at): Hook => {
    const command = written.command ?? [];
    if (command.length === 0)
      remarks.refuse(`services.${name}.post_start.${at}`, 'it has no command: write one, or remove the hook');
    const known = Object.entries(written).filter(([key, value]) => HOOK_KEYS.includes(key) && value !== null);
    return { ...Object.fromEntries(known), command };
  });
  return { ...hookSettings(hooks), constraints: hooks.length > 0 ? [KNOWS_HOOKS] : [] };
}

/**
 * Whether the node should create the source of a bind mount if it is missing, as Compose does. It should not if the
 * task writes there and may move to another node, or if the path should hold the project's files. The task would then
 * find an empty directory instead of its data.
 */
export function createsSource(namedService: NamedService, mount: Mount, deployTarget: DeployTarget): boolean {
  const { type, source = '', bind, read_only } = mount;
  if (type !== 'bind' || bind === undefined || bind.create_host_path === false) return false;
  if (mount['x-on-node'] === true || isWithin(source, deployTarget.directory)) return false;
  const earlier = deployedContainer(namedService, deployTarget)?.mounts.find((one) => one.source === source);
  if (earlier?.bindOptions?.createmountpoint === true) return true;
  // The directory `/` always exists. It gets no bind options, because stock Docker cannot mount it with them.
  if (source === '/') return false;
  if (earlier !== undefined && !hasComposeDefaults(namedService, deployTarget)) return false;
  const hasOneNode = pinnedNodeOf(namedService, deployTarget) !== undefined || namesItsNode(namedService);
  return read_only === true || hasOneNode || isGlobal(namedService.service);
}
