import {
  containerOfSpec,
  ContainerSpec_PullOptionsSchema,
  create,
  HIDDEN,
  ServiceSpecSchema,
  type Control,
  type DeclaredStack,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import { by } from '../../../store/index.js';
import type { Guard } from './guard.js';

type ControlClient = RpcClient<typeof Control>;

/** The fields in which replies of the Control service hold specs of tasks. */
interface Reply {
  readonly service?: Service;
  readonly services?: readonly Service[];
  readonly task?: Task;
  readonly tasks?: readonly Task[];
}

/**
 * Hides registry logins in replies, and puts them back into specs that the user sends. A user's service may hold the
 * login of the admin who deployed it, which the Engine API never shows either.
 */
export function withHiddenLogins(control: ControlClient, guard: Guard): ControlClient {
  const calls = Object.entries({
    ...control,
    createService: (request, options) =>
      control.createService(
        { ...request, spec: withStoredLogin(guard, create(ServiceSpecSchema, request.spec)) },
        options,
      ),
    updateService: (request, options) => {
      const spec = withStoredLogin(guard, create(ServiceSpecSchema, request.spec), request.serviceId);
      return control.updateService({ ...request, spec }, options);
    },
  } satisfies ControlClient) as [string, (request: never, options: CallOptions) => Promise<Reply>][];
  return Object.fromEntries(
    calls.map(([name, call]) => [
      name,
      async (request: never, options: CallOptions) => hiddenIn(await call(request, options)),
    ]),
  ) as unknown as ControlClient;
}

/**
 * Replaces a hidden login by the stored one: that of the user's service with this id or name, or else with this image.
 */
export function withStoredLogin(guard: Guard, spec: ServiceSpec, serviceId = ''): ServiceSpec {
  const container = containerOfSpec(spec.task);
  if (container?.pullOptions?.registryAuth !== HIDDEN) return spec;
  const own = guard.swarm.store
    .view((tx) => tx.find('service', by.all()))
    .filter((service) => guard.owns(service.spec?.annotations));
  const source =
    own.find(({ id, spec: stored }) => id === serviceId || stored?.annotations?.name === spec.annotations?.name) ??
    own.find((service) => containerOfSpec(service.spec?.task)?.image === container.image);
  return { ...spec, task: withLogin(spec.task, containerOfSpec(source?.spec?.task)?.pullOptions?.registryAuth ?? '') };
}

export function withStoredLogins(guard: Guard, declared: DeclaredStack): DeclaredStack {
  const items = declared.items.map(({ object, ...item }) => ({
    ...item,
    object: object.case === 'service' ? { ...object, value: withStoredLogin(guard, object.value) } : object,
  }));
  return { ...declared, items };
}

function hiddenIn(reply: Reply): Reply {
  const inSpec = (spec: ServiceSpec | undefined) => spec && { ...spec, task: withLogin(spec.task, HIDDEN) };
  const inService = (one: Service): Service => ({
    ...one,
    spec: inSpec(one.spec),
    previousSpec: inSpec(one.previousSpec),
  });
  const inTask = (one: Task): Task => ({ ...one, spec: withLogin(one.spec, HIDDEN) });
  const { service, services, task, tasks } = reply;
  return {
    ...reply,
    ...(service && { service: inService(service) }),
    ...(services && { services: services.map(inService) }),
    ...(task && { task: inTask(task) }),
    ...(tasks && { tasks: tasks.map(inTask) }),
  };
}

/** Replaces the login, if there is one. */
function withLogin(spec: TaskSpec | undefined, registryAuth: string): TaskSpec | undefined {
  const container = containerOfSpec(spec);
  if (spec === undefined || !container?.pullOptions?.registryAuth) return spec;
  const pullOptions = create(ContainerSpec_PullOptionsSchema, { registryAuth });
  return { ...spec, runtime: { case: 'container', value: { ...container, pullOptions } } };
}
