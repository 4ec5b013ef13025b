import type { HttpPeer } from '../../../src/engine-api/index.js';
import { NAMESPACE_LABEL } from '../../../src/api/index.js';
import { Code, SwarmError } from '../../../src/base/index.js';
import { parseMilliseconds } from '../../../src/cli/swarmctl/values/duration.js';
import type { Router } from '../../../src/engine-api/index.js';
import type { DockerCommand, DockerResult } from '../../../src/features/compose/client/docker-command.js';
import type { Mount, Named } from '../../../src/features/compose/model/project.js';
import type { ImageSource } from '../../../src/features/images/client/image-source.js';
import type { Answer } from '../careless/stage.js';

const IMAGE_LABEL = 'com.docker.stack.image';

type Api = Pick<Router, 'handle'>;

interface StackFile {
  readonly services: Named<StackService>;
  readonly volumes?: Named<{ readonly name: string; readonly external?: boolean; readonly labels?: Named<string> }>;
}

interface StackService {
  readonly image: string;
  readonly hostname?: string;
  readonly command?: readonly string[];
  readonly environment?: Named<string>;
  readonly labels?: Named<string>;
  readonly healthcheck?: { readonly test: readonly string[] };
  readonly volumes?: readonly Mount[];
  readonly deploy?: {
    readonly mode?: string;
    readonly replicas?: number;
    readonly labels?: Named<string>;
    readonly update_config?: { readonly order?: string; readonly monitor?: string };
    readonly restart_policy?: { readonly condition?: string; readonly delay?: string };
    readonly placement?: { readonly constraints?: readonly string[] };
    readonly resources?: { readonly reservations?: { readonly memory?: string } };
  };
}

interface Listed {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: {
    readonly Name: string;
    readonly Labels: Named<string>;
    readonly TaskTemplate: { readonly ForceUpdate?: number; readonly ContainerSpec: { readonly Image: string } };
  };
}

/** The docker command and the engine that `swarmctl stack deploy` asks. Compose prints the file as it is. */
export function simulatedTools(files: ReadonlyMap<string, object>, nodeId: string): DockerCommand & ImageSource {
  const absent = (): never => {
    throw new SwarmError(Code.NOT_FOUND, 'the simulated engine has no such thing');
  };
  const printed = (args: readonly string[]): string => {
    const flag = (name: string): string | undefined => args.find((arg) => arg.startsWith(name))?.slice(name.length);
    if (args.includes('--version') || args.includes('version')) return '28.0';
    if (args[0] === 'context') return 'unix:///simulated';
    const file = files.get(flag('--file=') ?? '') as StackFile | undefined;
    if (file === undefined) return '';
    if (args.includes('--services')) return Object.keys(file.services).join('\n');
    // The simulated swarm has no routing mesh.
    const services = Object.entries(file.services).map(
      ([name, keys]) => [name, { ...keys, ports: undefined }] as const,
    );
    return JSON.stringify({ ...file, services: Object.fromEntries(services), name: flag('--project-name=') });
  };
  const info = { Architecture: 'x86_64', Swarm: { NodeID: nodeId, Cluster: { ID: 'cluster' } } };
  return {
    run: async (args) => ({ code: 0, out: printed(args), err: '' }),
    json: async <T>({ path }: { readonly path: string }) => (path === '/info' ? (info as T) : absent()),
    exists: (path) => files.has(path),
    treeAt: () => [],
    trackedIn: () => undefined,
    ignoredIn: () => new Set(),
    deletedIn: () => new Set(),
    filesAt: () => undefined,
    makeDirectory: absent,
    reach: absent,
    temporaryFile: absent,
    stream: absent,
    [Symbol.dispose]: () => undefined,
  };
}

/** `docker stack deploy`, `stack rm` and `service rm`, for the keys that matter to simulated tasks. */
export async function runDocker(api: Api, args: readonly string[], input = ''): Promise<DockerResult> {
  const [command, name] = [args.slice(0, 2).join(' '), args.at(-1) ?? ''];
  const all = JSON.parse((await request(api, 'GET', '/services')).text) as readonly Listed[];
  const own = all.filter(({ Spec }) => Spec.Labels[NAMESPACE_LABEL] === name);
  const removal = (service: string) => ['DELETE', `/services/${service}`] as const;
  let calls: readonly (readonly [string, string, object?])[];
  if (command === 'service rm') calls = args.slice(2).map(removal);
  else if (command === 'stack rm') calls = own.map(({ ID }) => removal(ID));
  else if (command === 'stack deploy') {
    const file = JSON.parse(input) as StackFile;
    const left = own.filter(({ Spec }) => !(Spec.Name.slice(name.length + 1) in file.services)).map(({ ID }) => ID);
    const writes = Object.keys(file.services).map((key) => {
      const old = own.find(({ Spec }) => Spec.Name === `${name}_${key}`);
      const path = old ? `/services/${old.Spec.Name}/update?version=${old.Version.Index}` : '/services/create';
      return ['POST', path, specOf(name, key, file, old)] as const;
    });
    calls = [...(args.includes('--prune') ? left.map(removal) : []), ...writes];
  } else throw new Error(`the simulator lacks docker ${args.join(' ')}`);
  for (const [method, path, body] of calls) {
    const { status, text } = await request(api, method, path, body);
    if (status >= 400) return { code: 1, out: '', err: (JSON.parse(text) as { message: string }).message };
  }
  return { code: 0, out: '', err: '' };
}

export async function request(
  api: Api,
  method: string,
  target: string,
  body?: object,
  peer?: HttpPeer,
): Promise<Answer> {
  const [path = '', query] = target.split('?');
  const answer = await api.handle({
    method,
    path,
    query: new URLSearchParams(query),
    headers: new Map([
      ['user-agent', 'Docker-Client/29.0.0 (linux)'],
      ...(body === undefined ? [] : [['content-type', 'application/json'] as const]),
    ]),
    ...(peer && { peer }),
    body: async () => new TextEncoder().encode(JSON.stringify(body)),
    chunks: () => ReadableStream.from([]),
    signal: new AbortController().signal,
  });
  const { status, body: text = '' } = answer as { readonly status: number; readonly body?: string | Uint8Array };
  return { status, text: typeof text === 'string' ? text : new TextDecoder().decode(text) };
}

function specOf(stack: string, key: string, file: StackFile, old: Listed | undefined): object {
  const {
    image,
    hostname,
    command,
    environment = {},
    labels,
    healthcheck,
    volumes = [],
    deploy = {},
  } = file.services[key] as StackService;
  const { mode, replicas = 1, update_config: update, restart_policy: restart } = deploy;
  const namespace = { [NAMESPACE_LABEL]: stack };
  const nanoseconds = (time = '0s'): number => parseMilliseconds(key, time) * 1_000_000;
  const Mounts = volumes.map(({ type, source = '', target, read_only }) => {
    const volume = file.volumes?.[source];
    const options = volume?.external === true ? {} : { Labels: { ...volume?.labels, ...namespace } };
    return {
      Type: type,
      Target: target,
      ReadOnly: read_only,
      ...(volume && { Source: volume.name, VolumeOptions: options }),
    };
  });
  const modes: Named<object> = { global: { Global: {} }, 'replicated-job': { ReplicatedJob: {} } };
  return {
    Name: `${stack}_${key}`,
    Labels: { ...deploy.labels, ...namespace, [IMAGE_LABEL]: image },
    Mode: modes[mode ?? ''] ?? { Replicated: { Replicas: replicas } },
    UpdateConfig: update && { Parallelism: 1, Order: update.order, Monitor: nanoseconds(update.monitor) },
    TaskTemplate: {
      ContainerSpec: {
        // The docker command keeps the image of a service for as long as the file names the same one.
        Image: old?.Spec.Labels[IMAGE_LABEL] === image ? old.Spec.TaskTemplate.ContainerSpec.Image : image,
        Args: command,
        Hostname: hostname,
        Env: Object.entries(environment).map(([name, value]) => `${name}=${value}`),
        Labels: { ...labels, ...namespace },
        Healthcheck: healthcheck && { Test: healthcheck.test },
        Mounts,
      },
      RestartPolicy: restart && { Condition: restart.condition, Delay: nanoseconds(restart.delay) },
      Placement: { Constraints: deploy.placement?.constraints },
      Resources: { Reservations: { MemoryBytes: Number(deploy.resources?.reservations?.memory ?? 0) } },
      ForceUpdate: old?.Spec.TaskTemplate.ForceUpdate,
    },
  };
}
