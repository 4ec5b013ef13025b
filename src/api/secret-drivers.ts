import type { Driver, SecretSpec, Task } from './messages.js';
import { containerOfSpec, taskName } from './task.js';

export interface SecretAnswer {
  readonly value: Uint8Array;
  /** The value is only for this task. Other tasks must request their own. */
  readonly doNotReuse: boolean;
}

/** Access to secrets that are stored by plugins on the manager's machine. */
export interface SecretDrivers {
  exists(driver: Driver, signal: AbortSignal): Promise<boolean>;
  /** Asks the secret's driver for its value. Fails with the driver's error. */
  get(secret: SecretSpec, task: Task, signal: AbortSignal): Promise<SecretAnswer>;
}

/** The request to a driver about a secret and the task that needs it. Empty fields are left out. Source: SwarmKit. */
export function secretDriverRequest(secret: SecretSpec, task: Task): Record<string, unknown> {
  const container = containerOfSpec(task.spec);
  const endpoint = task.endpoint?.spec;
  return withoutEmpty({
    SecretName: secret.annotations?.name ?? '',
    SecretLabels: secret.annotations?.labels ?? {},
    ServiceHostname: container?.hostname ?? '',
    ServiceID: task.serviceId,
    ServiceName: task.serviceAnnotations?.name ?? '',
    ServiceLabels: task.serviceAnnotations?.labels ?? {},
    TaskID: task.id,
    TaskName: taskName(task),
    TaskImage: container?.image ?? '',
    NodeID: task.nodeId,
    ...(endpoint === undefined
      ? {}
      : {
          ServiceEndpointSpec: {
            ...withoutEmpty({ Mode: endpoint.mode }),
            ...(endpoint.ports.length === 0
              ? {}
              : {
                  Ports: endpoint.ports.map(({ name, protocol, targetPort, publishedPort, publishMode }) =>
                    withoutEmpty({
                      Name: name,
                      Protocol: protocol,
                      TargetPort: targetPort,
                      PublishedPort: publishedPort,
                      PublishMode: publishMode,
                    }),
                  ),
                }),
          },
        }),
  });
}

function withoutEmpty(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).filter(([key, value]) => {
      if (value === '' || value === 0) return false;
      return typeof value !== 'object' || value === null || key.endsWith('Spec') || Object.keys(value).length > 0;
    }),
  );
}
