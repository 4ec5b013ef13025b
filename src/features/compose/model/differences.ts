import { hasComposeDefaults } from './defaults.js';
import { ownerOf } from './network-mode.js';
import { deployedAs, type DeployTarget } from './placement.js';
import { awaitedBy, isJob, replicasOf, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Matches the names of services that probably fill or migrate a database once. The name is used because the command
 * does not tell such a service from a long-running worker.
 */
const SEED_NAME = /(^|[._-])(seed(s|er)?|fixtures?|migrat(e|ions?|or)|init|setup|bootstrap)($|[._-])/;

/** Adds a note for the user about each key that a swarm accepts, but applies differently from Compose. */
export function noteDifferences(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): void {
  const { name, service, project } = namedService;
  const key = `services.${name}`;
  const linked = (service.links ?? []).map((link) => link.split(':')[0]);
  for (const [other, { required, restart }] of Object.entries(service.depends_on ?? {})) {
    if (!(other in project.services)) continue;
    if (required === false && awaitedBy(namedService).includes(other)) {
      const text = 'the service waits for this one even if it fails';
      const remedy = 'to continue without it, use condition: service_started';
      remarks.note('optional-dependency', `${key}.depends_on.${other}.required`, text, { remedy });
    }
    // Compose sets `restart` by itself for `links` and for the service whose network a sidecar uses. Neither needs a
    // note: in a swarm a linked name works without a restart, and a sidecar is restarted.
    if (restart === true && !linked.includes(other) && ownerOf(namedService)?.name !== other) {
      const text = 'an update of the dependency restarts nothing: after one, run swarmctl service restart for';
      remarks.note('dependency-restart', `${key}.depends_on.${other}.restart`, text, {
        about: `${project.name}_${name}`,
      });
    }
  }
  const reserves = service.mem_reservation !== undefined && deployTarget.isPreview !== true;
  if (reserves && service.deploy?.resources?.reservations?.memory === undefined) {
    const text = 'it is not a soft limit here: a task waits for a node with that much unreserved';
    remarks.note('memory-reservation', `${key}.mem_reservation`, text);
  }
  if (deployedAs(namedService, deployTarget) === undefined) noteOnce(namedService, deployTarget, remarks);
}

/** Adds the notes that only a new service gets. They apply to many services, and would be noise in every deployment. */
function noteOnce(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): void {
  const { name, service } = namedService;
  const { healthcheck, deploy, network_mode } = service;
  const isChecked = healthcheck !== undefined && healthcheck.disable !== true && healthcheck.test?.[0] !== 'NONE';
  if (isChecked && !hasComposeDefaults(namedService, deployTarget)) {
    const text = 'others reach a task only once it is healthy, and an unhealthy one is stopped';
    remarks.note('health-check', `services.${name}.healthcheck`, text);
  }
  if (mayBeSeed(namedService)) {
    const remedy = 'if it should run once, write deploy.mode: replicated-job; each deployment then waits for its end';
    remarks.note('restarted-seed', `services.${name}.restart`, 'without it, a task is restarted after a failure', {
      remedy,
    });
  }
  if (replicasOf(service) > 1 && deploy?.endpoint_mode === undefined && network_mode === undefined) {
    remarks.note(
      'one-address',
      `services.${name}`,
      'its name has one address for all replicas, and theirs are listed by',
      { about: `tasks.${name}` },
    );
  }
}

/** Whether the service seems to fill a database once. A restart after a failure may then write its rows twice. */
function mayBeSeed(namedService: NamedService): boolean {
  const { restart, deploy, healthcheck, ports = [], depends_on = {} } = namedService.service;
  const isServer = healthcheck !== undefined || ports.length > 0 || deploy !== undefined;
  const needsOthers = Object.keys(depends_on).length > 0;
  return SEED_NAME.test(namedService.name) && restart === undefined && !isServer && needsOthers && !isJob(namedService);
}
