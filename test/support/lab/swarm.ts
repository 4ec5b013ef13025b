import { runCommand, type CommandResult, type DockerCli } from '../engines/docker-cli.js';
import { waitFor, type WaitOptions } from './wait.js';

/** A task with the columns of `docker service ps`. */
export interface TaskLine {
  readonly ID: string;
  readonly Name: string;
  /** Hostname of the node. */
  readonly Node: string;
  readonly Image: string;
  readonly DesiredState: string;
  readonly CurrentState: string;
  readonly Error: string;
  /** Ports on the node, such as `*:8080->80/tcp`. */
  readonly Ports: string;
}

/** A node with the columns of `docker node ls`. */
export interface NodeLine {
  readonly ID: string;
  readonly Hostname: string;
  readonly Status: string;
  readonly Availability: string;
  readonly ManagerStatus: string;
  readonly EngineVersion: string;
}

/** A container with the columns of `docker ps`. */
export interface ContainerLine {
  readonly ID: string;
  readonly Names: string;
  readonly Image: string;
  readonly Status: string;
}

/** Flags for services that start and stop quickly. */
export const BRISK = ['--update-monitor', '200ms', '--stop-grace-period', '1s'];

/**
 * Flags of `docker swarm init` and `update`. With them, a lost node is down after 6 s instead of 15. A shorter time
 * would be too little for a busy machine.
 */
export const SHORT_HEARTBEAT = ['--dispatcher-heartbeat', '2s'];

/**
 * All tasks of a service, sorted by name, newest first. Does not use the CLI, which needs ten times the processor time.
 */
export async function tasksOf(docker: DockerCli, service: string): Promise<readonly TaskLine[]> {
  return linesOf(docker, service, await storedTasksOf(docker, service));
}

function storedTasksOf({ engine }: DockerCli, service: string): Promise<readonly TaskJson[]> {
  return engine.json('GET', `/tasks?filters=${encodeURIComponent(JSON.stringify({ service: [service] }))}`);
}

async function linesOf(
  { engine }: DockerCli,
  service: string,
  tasks: readonly TaskJson[],
): Promise<readonly TaskLine[]> {
  const [known, { Spec }] = await Promise.all([
    engine.json<readonly NodeJson[]>('GET', '/nodes'),
    engine.json<{ readonly Spec: { readonly Name: string } }>('GET', `/services/${encodeURIComponent(service)}`),
  ]);
  const hostnames = new Map(known.map(({ ID, Description }) => [ID, Description.Hostname]));
  const lines = tasks.map((task) => ({
    created: task.CreatedAt,
    line: {
      ID: task.ID,
      Name: `${Spec.Name}.${task.Slot ?? task.NodeID ?? ''}`,
      Node: hostnames.get(task.NodeID ?? '') ?? '',
      Image: task.Spec.ContainerSpec?.Image ?? '',
      DesiredState: capitalized(task.DesiredState),
      CurrentState: capitalized(task.Status.State),
      Error: task.Status.Err ?? '',
      Ports: (task.Status.PortStatus?.Ports ?? [])
        .map(({ PublishedPort, TargetPort, Protocol }) => `*:${PublishedPort}->${TargetPort}/${Protocol}`)
        .join(),
    },
  }));
  const order = new Intl.Collator('en', { numeric: true });
  lines.sort((a, b) => order.compare(a.line.Name, b.line.Name) || (a.created < b.created ? 1 : -1));
  return lines.map(({ line }) => line);
}

interface TaskJson {
  readonly ID: string;
  readonly CreatedAt: string;
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly DesiredState: string;
  readonly Spec: { readonly ContainerSpec?: { readonly Image: string } };
  readonly Status: {
    readonly State: string;
    readonly Err?: string;
    readonly PortStatus?: { readonly Ports?: readonly PortJson[] };
  };
}

interface PortJson {
  readonly PublishedPort: number;
  readonly TargetPort: number;
  readonly Protocol: string;
}

function capitalized(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

/** Tasks of a service that should run and are running. */
export async function runningTasks(docker: DockerCli, service: string): Promise<readonly TaskLine[]> {
  const tasks = await tasksOf(docker, service);
  return tasks.filter((task) => task.DesiredState === 'Running' && task.CurrentState === 'Running');
}

/** Waits until the service's update is no longer monitored. A task that is killed sooner fails the update. */
export async function updateCompleted({ engine }: DockerCli, service: string, options?: WaitOptions): Promise<void> {
  const isCompleted = async (): Promise<boolean> => {
    const { UpdateStatus } = await engine.json<{ readonly UpdateStatus?: { readonly State: string } }>(
      'GET',
      `/services/${encodeURIComponent(service)}`,
    );
    return UpdateStatus?.State === 'completed';
  };
  await waitFor(`the update of ${service} to complete`, isCompleted, options);
}

/** Waits until exactly this many tasks should run, and all of them are running. */
export function converged(
  docker: DockerCli,
  service: string,
  count: number,
  options: WaitOptions = {},
): Promise<readonly TaskLine[]> {
  return waitFor(
    `${count} running tasks of ${service}`,
    async () => {
      const tasks = await storedTasksOf(docker, service);
      const meant = tasks.filter(({ DesiredState }) => DesiredState === 'running');
      if (meant.length === count && meant.every(({ Status }) => Status.State === 'running')) {
        return linesOf(docker, service, meant);
      }
      throw new Error(
        JSON.stringify(tasks.map(({ NodeID, DesiredState, Status }) => ({ NodeID, DesiredState, Status }))),
      );
    },
    options,
  );
}

export async function nodes({ engine }: DockerCli): Promise<readonly NodeLine[]> {
  const known = await engine.json<readonly NodeJson[]>('GET', '/nodes');
  return known.map(({ ID, Spec, Description, Status, ManagerStatus: manager }) => ({
    ID,
    Hostname: Description.Hostname,
    Status: capitalized(Status.State),
    Availability: capitalized(Spec.Availability),
    ManagerStatus: manager?.Leader === true ? 'Leader' : capitalized(manager?.Reachability ?? ''),
    EngineVersion: Description.Engine?.EngineVersion ?? '',
  }));
}

interface NodeJson {
  readonly ID: string;
  readonly Spec: { readonly Availability: string };
  readonly Description: { readonly Hostname: string; readonly Engine?: { readonly EngineVersion?: string } };
  readonly Status: { readonly State: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability: string };
}

/** Waits until the node with this hostname has this state. */
export function nodeIs(
  docker: DockerCli,
  hostname: string,
  status: 'Ready' | 'Down',
  options?: WaitOptions,
): Promise<NodeLine> {
  return waitFor(
    `node ${hostname} to be ${status}`,
    async () => {
      const known = await nodes(docker);
      const node = known.find((line) => line.Hostname === hostname && line.Status === status);
      if (node === undefined) throw new Error(JSON.stringify(known));
      return node;
    },
    options,
  );
}

/** Running containers of a service on this engine. */
export async function containersOf({ engine }: DockerCli, service: string): Promise<readonly ContainerLine[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }));
  const found = await engine.json<readonly ContainerJson[]>('GET', `/containers/json?filters=${filters}`);
  return found.map(({ Id, Names, Image, Status }) => ({
    ID: Id,
    Names: Names.map((name) => name.slice(1)).join(),
    Image,
    Status,
  }));
}

interface ContainerJson {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly Image: string;
  readonly Status: string;
}

/**
 * Runs a command in a container's namespaces. `docker exec` would need ten times the processor time.
 * @param container id or name, or the service that the container belongs to.
 */
export async function runInside(
  docker: DockerCli,
  container: string | { readonly service: string },
  command: readonly string[],
): Promise<CommandResult | undefined> {
  const id = typeof container === 'string' ? container : (await containersOf(docker, container.service))[0]?.ID;
  if (id === undefined) return undefined;
  const { State } = await docker.engine.json<{ readonly State: { readonly Pid: number } }>(
    'GET',
    `/containers/${id}/json`,
  );
  return runCommand('nsenter', [`--target=${State.Pid}`, '--mount', '--uts', '--ipc', '--net', '--pid', ...command]);
}
