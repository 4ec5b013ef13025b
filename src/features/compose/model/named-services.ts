// This file handles a deployment that is limited to the services named on the command line. The whole project is still
// translated, so that these services get the same specs as in a full deployment.
import {
  containerOfSpec,
  create,
  imageOfSpec,
  isJob,
  nameOf,
  PlannedStep_Cause,
  PlannedStep_Kind,
  ServiceSchema,
  type PlannedStep,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { cutAt, listOf } from '../../../base/index.js';
import { DATA_LABEL } from '../../data/model/index.js';
import { isSameImage, upstreamOf } from '../../start-order/model/index.js';
import type { Named, Project, ProjectService } from './project.js';
import type { Remarks } from './remarks.js';
import type { StackFile } from './stack-file.js';

/** Reduces the stack file to these services, and to the volumes, secrets and configs that they use. */
export function withNamedServices(file: StackFile, names: readonly string[], remarks: Remarks): StackFile {
  for (const name of names.filter((one) => !Object.hasOwn(file.services, one))) {
    const remedy = `choose among ${Object.keys(file.services).sort().join(', ')}, or add its --profile`;
    remarks.refuse(`services.${name}`, `the project has no such active service: ${remedy}`);
  }
  const only = <T>(all: Named<T>, keys: readonly (string | undefined)[]): Named<T> =>
    Object.fromEntries(Object.entries(all).filter(([key]) => keys.includes(key)));
  const services = only(file.services, names);
  const used = (kind: 'volumes' | 'secrets' | 'configs') =>
    Object.values(services).flatMap((service) => service[kind]?.map(({ source }) => source) ?? []);
  const credentials = Object.values(services).map(({ credential_spec }) => credential_spec?.config);
  return {
    ...file,
    services,
    volumes: only(file.volumes, used('volumes')),
    secrets: only(file.secrets, used('secrets')),
    configs: only(file.configs, [...used('configs'), ...credentials]),
  };
}

/**
 * Returns an obstacle for each further service that the user must add to the command line. Either a named service would
 * wait for that service forever, or the deployment would change that service too, through a shared secret or config.
 * @param specs the specs of the named services.
 * @param deployed the services of the stack.
 * @param all the names of the project's services.
 */
export function neededServices(
  specs: readonly ServiceSpec[],
  steps: readonly PlannedStep[],
  {
    stack,
    deployed,
    all,
  }: { readonly stack: string; readonly deployed: readonly Service[]; readonly all: readonly string[] },
): readonly string[] {
  const named = new Map(specs.map((spec) => [nameOf({ spec }), create(ServiceSchema, { spec })]));
  const deployedByName = new Map(deployed.map((service) => [nameOf(service), service]));
  const imageOf = (service: Service | undefined): string => imageOfSpec(service?.spec?.task);
  const reasons = new Map<string, string>();
  for (const [name, own] of named) {
    const old = imageOf(deployedByName.get(name));
    for (const { name: other, service } of upstreamOf(own, (one) => named.get(one) ?? deployedByName.get(one))) {
      if (service === undefined) reasons.set(`${stack}_${other}`, `${name} depends on it, and it is not deployed`);
      else if (old !== '' && isJob(service) && isSameImage(old, imageOf(service)) && !isSameImage(old, imageOf(own)))
        reasons.set(other, `${name} starts only after this job has run with the new image`);
    }
  }
  for (const { kind, name } of steps.filter(({ cause }) => cause === PlannedStep_Cause.NEW_DATA)) {
    for (const [other, { spec }] of deployedByName) {
      const { secrets = [], configs = [] } = containerOfSpec(spec?.task) ?? {};
      const used =
        kind === PlannedStep_Kind.SECRET ? secrets.map((one) => one.secretName) : configs.map((one) => one.configName);
      if (used.includes(name)) reasons.set(other, `it would get the new data of ${name}`);
    }
  }
  return all.flatMap((name) => {
    const reason = named.has(`${stack}_${name}`) ? undefined : reasons.get(`${stack}_${name}`);
    return reason === undefined ? [] : `name the service ${name} too, because ${reason}`;
  });
}

/**
 * Returns a warning for each new value of a variable that a named service gets, while a service that is left out keeps
 * the old value. An example is a new password for a database, but not for its client.
 * @param steps the leader's plan. A warning that it has already is not repeated.
 */
export function unsharedValues(
  specs: readonly ServiceSpec[],
  steps: readonly PlannedStep[],
  { project, deployed }: { readonly project: Project; readonly deployed: readonly Service[] },
): readonly string[] {
  const deployedByName = new Map(deployed.map((service) => [nameOf(service), service]));
  const named = new Set(specs.map((spec) => nameOf({ spec })));
  const others = Object.entries(project.services).flatMap(([key, { environment = {}, entrypoint, command }]) => {
    const name = `${project.name}_${key}`;
    const service = deployedByName.get(name);
    if (service === undefined || named.has(name) || isJob(service)) return [];
    const { env = [], command: program = [], args = [] } = containerOfSpec(service.spec?.task) ?? {};
    const declared = [...Object.values(environment), ...(entrypoint ?? []), ...(command ?? [])].join('\n');
    const running = [...env.map((variable) => cutAt(variable, '=')[1]), ...program, ...args].join('\n');
    return { key, name, lacks: (value: string) => declared.includes(value) && !running.includes(value) };
  });
  return specs.flatMap((spec) => {
    const name = nameOf({ spec });
    const earlier = containerOfSpec(deployedByName.get(name)?.spec?.task)?.env ?? [];
    const changed = (containerOfSpec(spec.task)?.env ?? []).filter((variable) => !earlier.includes(variable));
    const reportedRisks = steps.flatMap((step) => (step.name === name ? step.risks : [])).join();
    return others.flatMap((other) => {
      const variables = changed
        .map((one) => cutAt(one, '='))
        .flatMap(([key, value]) => (value && other.lacks(value) ? key : []));
      if (variables.length === 0 || reportedRisks.includes(other.name)) return [];
      return `${name} gets the new ${listOf(variables)}, but ${other.name} does not: name the service ${other.key} too`;
    });
  });
}

/**
 * Reduces the project to the service of a one-off command (`swarmctl stack run`). Like `docker compose run`, it
 * publishes no ports. The service also loses its dependencies, and gets 0 replicas. It is never deployed, and only
 * supplies the spec for the command.
 */
export function withOnlyService(project: Project, name: string): Project {
  const { depends_on: _, links: __, ports: ___, scale: ____, deploy, ...rest } = project.services[name] ?? {};
  const labels = Object.fromEntries(Object.entries(deploy?.labels ?? {}).filter(([label]) => label === DATA_LABEL));
  const service: ProjectService = { ...rest, deploy: { ...deploy, mode: 'replicated', replicas: 0, labels } };
  return { ...project, services: { [name]: service } };
}
