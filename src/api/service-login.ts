// The registry login in a service's spec, and the rule that it goes only to its own registry.
import type { ContainerSpec_PullOptions, Service, ServiceSpec, TaskSpec } from './messages.js';
import { isLastUpdateRollback } from './service-state.js';
import { registryOfImage, registryOfServer } from './spec/image-reference.js';
import { containerOfSpec, imageOfSpec } from './task.js';

/** The fields of a login that let somebody in. Source: Docker's `AuthConfig`. */
export const SECRET_LOGIN_FIELDS = ['password', 'auth', 'identitytoken', 'registrytoken'] as const;

/** The fields of an `X-Registry-Auth` header, by their names in lower case. Undefined if it cannot be read. */
export function loginFields(registryAuth: string): ReadonlyMap<string, string> | undefined {
  try {
    const given = Object.entries(JSON.parse(Buffer.from(registryAuth, 'base64').toString()) as object);
    return new Map(given.map(([name, value]) => [name.toLowerCase(), typeof value === 'string' ? value : '']));
  } catch {
    return undefined;
  }
}

/**
 * Whether the login may be sent to the registry of this image. Its `serveraddress` names its registry. A login without
 * one belongs to the first image that the service had it with, or else to this one.
 */
export function isLoginFor(registryAuth: string, image: string, service?: Service): boolean {
  if (registryAuth === '') return true;
  const fields = loginFields(registryAuth);
  if (fields !== undefined && !SECRET_LOGIN_FIELDS.some((name) => fields.get(name))) return true;
  const server = fields?.get('serveraddress');
  if (server) return registryOfServer(server) === registryOfImage(image);
  const first = service && specsByAge(service).find((spec) => loginOf(spec?.task) === registryAuth);
  return first === undefined || isOfRegistry(first, image);
}

/** The `X-Registry-Auth` header in a spec; empty if it has none. */
export function loginOf(spec: TaskSpec | undefined): string {
  return containerOfSpec(spec)?.pullOptions?.registryAuth ?? '';
}

/**
 * The spec without the login of another registry. A service that returns to the registry of its previous spec gets that
 * spec's login back.
 */
export function withOwnLogin(spec: ServiceSpec, old: Service | undefined): ServiceSpec {
  const image = imageOfSpec(spec.task);
  const hasOwn = (task: TaskSpec | undefined): boolean => loginOf(task) !== '' && isLoginFor(loginOf(task), image, old);
  if (hasOwn(spec.task)) return spec;
  const previous = old?.previousSpec?.task;
  if (hasOwn(previous) && !isOfRegistry(old?.spec, image))
    return withPullOptions(spec, containerOfSpec(previous)?.pullOptions);
  return loginOf(spec.task) === '' ? spec : { ...spec, task: withTaskPullOptions(spec.task, undefined) };
}

/** The spec with the login that the service has for the registry of the spec's image, if it has one. */
export function withKeptLogin(spec: ServiceSpec, old: Service | undefined): ServiceSpec {
  return withOwnLogin(withPullOptions(spec, containerOfSpec(old?.spec?.task)?.pullOptions), old);
}

/** The spec with these credentials for its image, if there are any. */
export function withPullOptions(spec: ServiceSpec, pullOptions: ContainerSpec_PullOptions | undefined): ServiceSpec {
  return pullOptions === undefined ? spec : { ...spec, task: withTaskPullOptions(spec.task, pullOptions) };
}

export function withTaskPullOptions(
  spec: TaskSpec | undefined,
  pullOptions: ContainerSpec_PullOptions | undefined,
): TaskSpec | undefined {
  if (spec?.runtime.case !== 'container') return spec;
  return { ...spec, runtime: { case: 'container', value: { ...spec.runtime.value, pullOptions } } };
}

function isOfRegistry(spec: ServiceSpec | undefined, image: string): boolean {
  return registryOfImage(imageOfSpec(spec?.task)) === registryOfImage(image);
}

function specsByAge(service: Service): readonly (ServiceSpec | undefined)[] {
  const { spec, previousSpec } = service;
  return isLastUpdateRollback(service) ? [spec, previousSpec] : [previousSpec, spec];
}
