import { posix } from 'node:path';

import {
  containerOfSpec,
  ContainerDifferenceSchema,
  create,
  TaskSchema,
  type CompareProjectRequest,
  type ContainerDifference,
  type ServiceSpec,
} from '../../../api/index.js';
import { errorText, isSwarmError, NEVER } from '../../../base/index.js';
import { containerDifferences } from '../../../features/adoption/model/comparison/container-differences.js';
import type {
  ContainerSettings,
  InspectedContainer,
  Settings,
} from '../../../features/adoption/model/comparison/engine-settings.js';
import { FIRST_START_LABEL } from '../../../features/start-order/model/index.js';
import { createRequest } from '../containers/container-config.js';
import { containerPath, networkPath, type Engine } from '../engine/engine.js';

interface Image {
  readonly Id: string;
  readonly Config?: Pick<ContainerSettings['Config'], 'Volumes'> | null;
}

/** Compares each container with the one that this node would make for a task of its replacement. */
export async function compareContainers(
  engine: Engine,
  stack: CompareProjectRequest,
  signal: AbortSignal,
): Promise<ContainerDifference[]> {
  const differences: ContainerDifference[] = [];
  for (const [containerId, spec] of Object.entries(stack.replacements)) {
    const texts = await differencesOf(engine, containerId, { spec, stack }, signal).catch((error: unknown) => {
      if (!isSwarmError(error) || signal.aborted) throw error;
      return [`its other settings cannot be compared: ${errorText(error)}`];
    });
    differences.push(...texts.map((text) => create(ContainerDifferenceSchema, { containerId, text })));
  }
  return differences;
}

async function differencesOf(
  engine: Engine,
  containerId: string,
  { spec, stack }: { readonly spec: ServiceSpec; readonly stack: CompareProjectRequest },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const get = <T>(path: string) => engine.call<T>({ method: 'GET', path }, signal);
  const imagePath = (name: string): string => `/images/${encodeURIComponent(name)}/json`;
  const running = await get<InspectedContainer>(`${containerPath(containerId)}/json`);
  // The containerd image store may have lost an image whose tag has moved.
  const image =
    (await engine.find<Image>(imagePath(running.Image), signal)) ?? (await get<Image>(imagePath(running.Config.Image)));
  const networks: Record<string, Settings> = {};
  for (const name of Object.keys(running.NetworkSettings?.Networks ?? {}))
    networks[name] = (await engine.find<Settings>(networkPath(name), signal)) ?? {};
  const task = await withEngineDefaults(engine, requestFor(spec), image);
  return containerDifferences({ running, networks, task, spec, stack });
}

/** The create request for a task of the service, with the health check as the user has written it. */
function requestFor({ annotations, task: spec }: ServiceSpec): ContainerSettings {
  const container = containerOfSpec(spec);
  const { [FIRST_START_LABEL]: _, ...labels } = container?.labels ?? {};
  const task = create(TaskSchema, {
    serviceAnnotations: annotations,
    logDriver: spec?.logDriver,
    spec: spec && container && { ...spec, runtime: { case: 'container', value: { ...container, labels } } },
  });
  const request = createRequest(task, { boundFiles: [] }) as Settings & Pick<ContainerSettings, 'HostConfig'>;
  const { HostConfig, NetworkingConfig: _networks, ...Config } = request;
  return { Config: { ...Config, Labels: labels }, HostConfig };
}

/**
 * An engine completes a request from the image and from its own settings, some of which no call reveals. So this creates
 * a container, reads it back, and removes it. The container never starts. It has no labels by which a proxy or the agent
 * would pick it up, no network, and no mount.
 */
async function withEngineDefaults(
  engine: Engine,
  request: ContainerSettings,
  image: Image,
): Promise<ContainerSettings> {
  const { Labels, Hostname, ...config } = request.Config;
  const { Mounts = [], ...hostConfig } = request.HostConfig;
  // Without these, the engine would create a volume for each VOLUME of the image, and copy files into it.
  const volumes = Object.keys(image.Config?.Volumes ?? {});
  const Tmpfs = Object.fromEntries(volumes.map((path) => [posix.resolve('/', path), '']));
  const body = { ...config, Image: image.Id, HostConfig: { ...hostConfig, NetworkMode: 'none', Tmpfs } };
  const { Id } = await engine.call<{ readonly Id: string }>(
    { method: 'POST', path: '/containers/create', body },
    NEVER,
  );
  try {
    const made = await engine.call<ContainerSettings>({ method: 'GET', path: `${containerPath(Id)}/json` }, NEVER);
    return {
      Config: { ...made.Config, Hostname, Labels: { ...made.Config.Labels, ...Labels } },
      HostConfig: { ...made.HostConfig, Tmpfs: null, Mounts },
    };
  } finally {
    await engine.callIfPresent({ method: 'DELETE', path: containerPath(Id), query: { v: true } }, NEVER);
  }
}
