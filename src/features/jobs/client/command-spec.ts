import {
  containerOfSpec,
  create,
  HealthConfigSchema,
  LABEL_PREFIX,
  Mount_Type,
  PlacementSchema,
  type ContainerSpec,
  type Placement,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { pinOf } from '../../../specs/data-pin.js';
import { oneOffPrefix } from '../../../specs/job-kinds.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { withEscapedBraces } from '../../../specs/template-braces.js';
import {
  byLastUse,
  DATA_LABEL,
  localVolumeSources,
  staysWithData,
  volumeInSlot,
  withServiceValues,
} from '../../data/model/index.js';
import { POST_START_LABEL } from '../../hooks/model/index.js';
import { ADDRESS_LABEL, CLIENT_IP_LABEL, IPV6_LABEL, PUBLISH_LABEL } from '../../ports/model/index.js';
import { singleRun } from '../model/single-run.js';

/** The settings in which a one-off command differs from its service. */
export interface CommandOverrides {
  /** If empty, the service's own arguments apply. */
  readonly args: readonly string[];
  readonly entrypoint: string | undefined;
  readonly env: readonly string[];
  readonly user: string | undefined;
  readonly dir: string | undefined;
  readonly tty: boolean;
  /** For a service that is not deployed: the one whose rights the command needs, and with which it is removed. */
  readonly owner?: string | undefined;
}

/**
 * The job that runs a command as the service's first replica would, but receives none of its traffic.
 * @param tasks the service's tasks, which show where its files are.
 * @param suffix the end of the job's name.
 */
export function commandSpec(
  service: Service,
  tasks: readonly Task[],
  overrides: CommandOverrides,
  suffix: string,
): ServiceSpec {
  const { annotations, task, networks: olderNetworks = [] } = service.spec ?? {};
  const name = overrides.owner ?? annotations?.name ?? '';
  const container = containerOfSpec(task);
  if (task === undefined || container === undefined) {
    throw refusal(`service ${name} runs no container, so it has no image for a command`);
  }
  const { resources } = task;
  const networks = task.networks.length > 0 ? task.networks : olderNetworks;
  return singleRun(
    oneOffPrefix(name) + suffix,
    {
      ...task,
      runtime: { case: 'container', value: containerFor(service, container, overrides) },
      networks: networks.map((network) => ({ ...network, aliases: [], addresses: [] })),
      placement: placementFor(service, container, tasks),
      // Reserve nothing: the service's own reservation may already fill its node.
      resources: resources && {
        ...resources,
        reservations: resources.reservations && { ...resources.reservations, nanoCpus: 0n, memoryBytes: 0n },
      },
    },
    { [ONE_OFF_OF_LABEL]: name, ...(staysWithData(service.spec) && { [DATA_LABEL]: 'stay' }) },
  );
}

function containerFor({ id, spec }: Service, container: ContainerSpec, overrides: CommandOverrides): ContainerSpec {
  const expanded = (text: string): string => volumeInSlot(withServiceValues(text, id, spec?.annotations), 1n);
  const nameOf = (entry: string): string => entry.split('=', 1).join('');
  const given = new Set(overrides.env.map(nameOf));
  return {
    ...container,
    // As in Docker, an entrypoint drops the arguments that were meant for another.
    command: overrides.entrypoint === undefined ? container.command : [overrides.entrypoint],
    args: overrides.args.length > 0 || overrides.entrypoint !== undefined ? [...overrides.args] : container.args,
    env: [
      ...container.env.filter((entry) => !given.has(nameOf(entry))).map(expanded),
      ...overrides.env.map(withEscapedBraces),
    ],
    mounts: container.mounts.map((mount) => ({
      ...mount,
      source: expanded(mount.source),
      target: expanded(mount.target),
    })),
    user: overrides.user ?? container.user,
    dir: overrides.dir ?? container.dir,
    tty: overrides.tty,
    // A node that waits for the client opens stdin itself. On other nodes nothing would ever close it.
    openStdin: false,
    healthcheck: create(HealthConfigSchema, { test: ['NONE'] }),
    // Both are dropped, or other tasks could resolve the hostname, and proxies could send traffic by the labels.
    hostname: '',
    labels: Object.fromEntries(Object.entries(container.labels).filter(([label]) => isForCommands(label))),
  };
}

function isForCommands(label: string): boolean {
  return (
    label.startsWith(LABEL_PREFIX) &&
    ![PUBLISH_LABEL, CLIENT_IP_LABEL, IPV6_LABEL, ADDRESS_LABEL, POST_START_LABEL].includes(label)
  );
}

/**
 * Where the command runs. The leader places a task by the records of its volumes. If there are none, the command goes
 * to the node where the service last ran, which has its files.
 */
function placementFor({ spec }: Service, container: ContainerSpec, tasks: readonly Task[]): Placement {
  const placement = spec?.task?.placement ?? create(PlacementSchema);
  const hasFiles =
    localVolumeSources(spec?.task).length > 0 || container.mounts.some(({ type }) => type === Mount_Type.BIND);
  if (!hasFiles || staysWithData(spec) || pinOf(spec?.task) !== '') return placement;
  const used = byLastUse(tasks);
  const nodeId = (used.find(({ slot }) => slot <= 1n) ?? used[0])?.nodeId;
  return nodeId === undefined ? placement : { ...placement, constraints: [`node.id==${nodeId}`] };
}
