import { abilityConstraint } from '../../../specs/abilities.js';
import { NETWORK_MODE_LABEL } from '../../../specs/labels.js';
import { isSpread } from './placement.js';
import { isGlobal, isJob, type Named, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * A constraint that keeps tasks on nodes that support `network_mode`. A stock leader does not know the label for the
 * mode, but obeys this constraint.
 */
const KNOWS_MODES = abilityConstraint('compose');

/** The keys that the engine refuses for a container in the network of another container, also under Compose. */
const OWNERS_KEYS = ['ports', 'expose', 'hostname', 'dns', 'extra_hosts'] as const;

/**
 * For a sidecar, returns its owner: the service whose network it uses through `network_mode: service:NAME` or
 * `container:NAME`. Undefined for other services.
 */
export function ownerOf({ service, project }: NamedService): NamedService | undefined {
  const [kind, target] = service.network_mode?.split(':') ?? [];
  if (kind !== 'service' && kind !== 'container') return undefined;
  const found = Object.entries(project.services).find(
    ([name, { container_name }]) => target === (kind === 'service' ? name : container_name),
  );
  return found && { name: found[0], service: found[1], project };
}

/**
 * Translates `network_mode: none` and the mode of a sidecar into a container label and a constraint, and refuses modes
 * that a swarm lacks. `host` and `bridge` need neither, because they become networks of the stack file.
 */
export function networkModeSettings(
  namedService: NamedService,
  remarks: Remarks,
): { readonly labels: Named<string>; readonly constraints: readonly string[] } {
  const { name, service, project } = namedService;
  const mode = service.network_mode;
  const settings = (value: string) => ({ labels: { [NETWORK_MODE_LABEL]: value }, constraints: [KNOWS_MODES] });
  if (mode === 'none') return settings(mode);
  const owner = ownerOf(namedService);
  if (owner !== undefined) {
    checkSidecar(namedService, owner, remarks);
    const health = service.depends_on?.[owner.name]?.condition === 'service_healthy' ? ':healthy' : '';
    return settings(`service:${project.name}_${owner.name}${health}`);
  }
  if (mode !== undefined && mode !== 'host' && mode !== 'bridge') {
    const remedy = mode.includes(':') ? 'move that container into the project, and write service:NAME' : 'use networks';
    remarks.refuse(
      `services.${name}.network_mode`,
      `must be host, bridge, none or a service of the project: ${remedy}`,
    );
  }
  return { labels: {}, constraints: [] };
}

function checkSidecar(namedService: NamedService, owner: NamedService, remarks: Remarks): void {
  const { name, service } = namedService;
  for (const key of OWNERS_KEYS.filter((one) => Object.keys(service[one] ?? {}).length > 0)) {
    remarks.refuse(`services.${name}.${key}`, `the service uses the network of ${owner.name}: move the key there`);
  }
  const key = `services.${name}.network_mode`;
  if (isJob(owner))
    remarks.refuse(key, `${owner.name} is a job, whose network ends with it: name a service that runs on`);
  const spread = isGlobal(owner.service) ? undefined : [namedService, owner].find(isSpread);
  if (spread === undefined) return;
  const remedy = `remove mode, preferences and max_replicas_per_node there, or make ${owner.name} global`;
  remarks.refuse(
    key,
    `it must run beside ${owner.name}, but services.${spread.name}.deploy asks for several nodes: ${remedy}`,
  );
}
