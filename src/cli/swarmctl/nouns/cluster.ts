import type { MessageInitShape } from '@bufbuild/protobuf';
import { Option } from 'commander';

import {
  CAConfigSchema,
  ClusterSchema,
  ClusterSpecSchema,
  create,
  DispatcherConfigSchema,
  EncryptionConfigSchema,
  HealthCheckResponse_ServingStatus,
  managerAddresses,
  MTU_OPTION,
  NodeRole,
  onLatest,
  OrchestrationConfigSchema,
  TaskDefaultsSchema,
  withLabels,
  type Cluster,
  type ClusterSpec,
  type KeyRotationSchema,
} from '../../../api/index.js';
import { Code, isSwarmError, SwarmError, refusal } from '../../../base/index.js';
import { formatUnlockKey } from '../../../ca/unlock-key.js';
import { KEEP_IMAGES_ALLOWED, KEEP_IMAGES_LABEL, parseKeepImages } from '../../../features/disks/model/index.js';
import { KEEP_LOGS_LABEL, KEEP_LOGS_SIZE_LABEL } from '../../../features/logs/model/labels.js';
import { KEEP_LOGS_ALLOWED, LOG_BYTES_MIN, parseKeepLogs } from '../../../features/logs/model/limits.js';
import { clusterPage } from '../pages/cluster.js';
import { listOption, repeatedOption, switchOptions, type BackupFiles, type Noun, type Program } from '../program.js';
import { ago } from '../render/human.js';
import { renderJson } from '../render/json.js';
import { renderPage } from '../render/page.js';
import { logDriverOf } from '../service/log-driver.js';
import { STANDBY_TRAFFIC_LABEL } from '../../../features/data/model/index.js';
import type { Session } from '../session.js';
import { badValue, UsageError } from '../usage-error.js';
import { parseCount, parseSize } from '../values/amounts.js';
import { parseChoice } from '../values/choice.js';
import { parseDuration } from '../values/duration.js';
import { parseExternalCa } from '../values/external-ca.js';
import { addBackup } from './backup.js';
import { addCaCommand, externalCasOf } from './cluster-ca.js';
import { addDoctor } from './doctor.js';
import { addHistory } from './history.js';
import { addHold } from './hold.js';
import { setNetworkOptions, type NetworkOptionFlags } from './network-options.js';

/** The name of every swarm's only cluster. */
const DEFAULT_NAME = 'default';

/** The parts of a manager that have health checks. */
const HEALTH_SERVICES = ['ControlAPI', 'Raft'] as const;

const ROLES = { worker: 'worker', manager: 'manager' } as const;

interface UpdateFlags extends NetworkOptionFlags {
  readonly taskhistory?: string;
  readonly keepImages?: string;
  readonly keepLogs?: string;
  readonly keepLogsSize?: string;
  readonly standbyTraffic?: string;
  readonly certexpiry?: string;
  readonly externalCa?: readonly string[];
  readonly heartbeatperiod?: string;
  readonly logDriver?: string;
  readonly logOpt?: readonly string[];
  readonly rotateJoinToken?: string;
  readonly rotateUnlockKey?: boolean;
  readonly autolock?: boolean;
}

type Rotation = MessageInitShape<typeof KeyRotationSchema>;

export function addClusterCommands(program: Program, files: BackupFiles): void {
  const noun = program.noun('cluster', 'The swarm as a whole: its doctor, backups, tokens and settings');
  addReaders(noun);
  addDoctor(noun);
  addHistory(noun);
  addBackup(noun, files);
  addKeys(noun);
  addCaCommand(noun);
  addHold(noun);
  noun.command<UpdateFlags>(
    {
      usage: 'update [cluster]',
      description: 'Change settings of the cluster',
      options: [
        new Option('--taskhistory <count>', 'task history retention limit per slot or node'),
        new Option('--keep-images <duration>', 'how long nodes keep unused images: 168h, 7d or forever'),
        new Option('--keep-logs <duration>', 'how long nodes store logs (14d unless changed)'),
        new Option('--keep-logs-size <size>', 'disk space for stored logs on each node (1GiB unless changed)'),
        new Option(
          '--standby-traffic <size>',
          'what each node may send for standby copies in a day (50GiB unless changed); 0 keeps none',
        ),
        new Option('--certexpiry <duration>', 'validity of node certificates (stock default 2160h)'),
        repeatedOption('--external-ca <ca>', 'signing service: protocol=cfssl,url=https://…; may be repeated'),
        new Option('--heartbeatperiod <duration>', 'agent heartbeat interval'),
        new Option('--log-driver <name>', 'log driver for services that set none'),
        listOption('--log-opt <list>', 'options of the log driver (key=value)'),
        repeatedOption(
          '--network-opt <option>',
          `option for new overlay networks and an unused ingress: encrypted, or ${MTU_OPTION}=BYTES; may be repeated`,
        ),
        repeatedOption('--network-opt-rm <key>', 'remove such an option; may be repeated'),
        new Option('--rotate-join-token <role>', 'rotate a join token: worker or manager'),
        new Option('--rotate-unlock-key', 'rotate the unlock key'),
        ...switchOptions('autolock', 'lock managers: the unlock key is needed when one starts'),
      ],
    },
    (session, [given], flags) => update(session, given, flags),
  );
}

function addReaders(noun: Noun): void {
  noun.command<{ readonly quiet?: boolean }>(
    {
      usage: 'ls',
      aliases: ['list'],
      description: 'List clusters',
      options: [new Option('-q, --quiet', 'show ids only')],
    },
    async (session, _args, { quiet }) => {
      const { clusters } = await session.control.listClusters({}, session.call);
      const rows = async (): Promise<readonly (readonly string[])[]> =>
        clusters.map(({ id, spec, meta }) => [
          id,
          spec?.annotations?.name ?? '',
          ago(meta?.createdAt, session.clock.nowMs()),
        ]);
      const columns = [
        { title: 'ID', weight: 2, widthMin: 12 },
        { title: 'Name', weight: 3 },
        { title: 'Created', weight: 1 },
      ];
      await session.printList({ schema: ClusterSchema, objects: clusters, columns, rows }, quiet === true);
    },
  );
  noun.command({ usage: 'inspect [cluster]', description: 'Show the cluster' }, async (session, [given]) => {
    const cluster = await find(session, given);
    await session.printObject(ClusterSchema, cluster, async () => {
      const { nodes } = await session.control.listNodes({ filters: { roles: [NodeRole.MANAGER] } }, session.call);
      return renderPage(clusterPage(cluster, await healthOf(session), nodes, session.clock.nowMs()));
    });
  });
}

function addKeys(noun: Noun): void {
  noun.command<{ readonly rotate?: boolean; readonly quiet?: boolean }>(
    {
      usage: 'join-token <role>',
      description: 'Show the join command for a worker or a manager',
      options: [
        new Option('--rotate', 'rotate the token; the current one becomes invalid'),
        new Option('-q, --quiet', 'show the token only'),
      ],
    },
    (session, [role = ''], flags) => joinToken(session, role, flags),
  );
  noun.command<{ readonly rotate?: boolean; readonly quiet?: boolean }>(
    {
      usage: 'unlock-key [cluster]',
      description: 'Show the key that unlocks managers',
      options: [new Option('--rotate', 'rotate the unlock key'), new Option('-q, --quiet', 'show the key only')],
    },
    async (session, [given], flags) => {
      const cluster = await find(session, given);
      if (flags.rotate === true) {
        if (cluster.spec?.encryptionConfig?.autoLockManagers !== true) {
          throw refusal('managers are not locked: there is no key to rotate');
        }
        await change(session, cluster, specOf(cluster), { managerUnlockKey: true });
      }
      await showUnlockKey(session, flags.quiet === true);
    },
  );
}

async function update(session: Session, given: string | undefined, flags: UpdateFlags): Promise<void> {
  if (Object.keys(flags).every((flag) => !Object.hasOwn(FLAG_NAMES, flag))) {
    throw new UsageError(`cluster update: nothing to change; use ${Object.values(FLAG_NAMES).join(', ')}`);
  }
  withSettings(create(ClusterSpecSchema), flags);
  const externalCas = await externalCasOf(session, flags.externalCa);
  const role =
    flags.rotateJoinToken === undefined
      ? undefined
      : parseChoice('--rotate-join-token', flags.rotateJoinToken.toLowerCase(), ROLES);
  const rotation = {
    workerJoinToken: role === 'worker',
    managerJoinToken: role === 'manager',
    managerUnlockKey: flags.rotateUnlockKey === true,
  };
  if (flags.networkOpt !== undefined || flags.networkOptRm !== undefined) {
    // A wrong name must change nothing.
    await find(session, given);
    await setNetworkOptions(session, flags);
  }
  const changed = await onLatest(
    () => find(session, given),
    (cluster) => change(session, cluster, withSettings(specOf(cluster), flags, externalCas), rotation),
  );
  await session.printObject(ClusterSchema, changed, async () => changed.id);
  const isLocked = changed.spec?.encryptionConfig?.autoLockManagers === true;
  if (!session.flags.json && isLocked && (flags.rotateUnlockKey === true || flags.autolock === true)) {
    await showUnlockKey(session, false);
  }
}

/** Flags that change something, as the user types them. */
const FLAG_NAMES: Readonly<Record<keyof UpdateFlags, string>> = {
  taskhistory: '--taskhistory',
  certexpiry: '--certexpiry',
  externalCa: '--external-ca',
  heartbeatperiod: '--heartbeatperiod',
  logDriver: '--log-driver',
  logOpt: '--log-opt',
  rotateJoinToken: '--rotate-join-token',
  rotateUnlockKey: '--rotate-unlock-key',
  autolock: '--autolock',
  keepImages: '--keep-images',
  keepLogs: '--keep-logs',
  keepLogsSize: '--keep-logs-size',
  standbyTraffic: '--standby-traffic',
  networkOpt: '--network-opt',
  networkOptRm: '--network-opt-rm',
};

/**
 * Applies the flags to the settings.
 * @param externalCas the signing services in the flags, with their root certificates.
 * @throws UsageError that names the flag.
 */
function withSettings(
  spec: ClusterSpec,
  flags: UpdateFlags,
  externalCas = (flags.externalCa ?? []).map((ca) => parseExternalCa('--external-ca', ca)),
): ClusterSpec {
  const { taskhistory, certexpiry, externalCa, heartbeatperiod, autolock } = flags;
  const logDriver = logDriverOf(flags);
  const orchestration = spec.orchestration ?? create(OrchestrationConfigSchema);
  const dispatcher = spec.dispatcher ?? create(DispatcherConfigSchema);
  const encryptionConfig = spec.encryptionConfig ?? create(EncryptionConfigSchema);
  const caConfig = {
    ...(spec.caConfig ?? create(CAConfigSchema)),
    ...(certexpiry === undefined ? {} : { nodeCertExpiry: parseDuration('--certexpiry', certexpiry) }),
    ...(externalCa === undefined ? {} : { externalCas }),
  };
  return {
    ...withKeepLogs(withKeepImages(withStandbyTraffic(spec, flags.standbyTraffic), flags.keepImages), flags),
    caConfig,
    ...(taskhistory === undefined
      ? {}
      : { orchestration: { ...orchestration, taskHistoryRetentionLimit: parseCount('--taskhistory', taskhistory) } }),
    ...(heartbeatperiod === undefined
      ? {}
      : { dispatcher: { ...dispatcher, heartbeatPeriod: parseDuration('--heartbeatperiod', heartbeatperiod) } }),
    ...(logDriver === undefined
      ? {}
      : { taskDefaults: { ...(spec.taskDefaults ?? create(TaskDefaultsSchema)), logDriver } }),
    ...(autolock === undefined ? {} : { encryptionConfig: { ...encryptionConfig, autoLockManagers: autolock } }),
  };
}

function withKeepImages(spec: ClusterSpec, given: string | undefined): ClusterSpec {
  if (given === undefined) return spec;
  if (parseKeepImages(given) === undefined) throw badValue('--keep-images', given, KEEP_IMAGES_ALLOWED);
  return withLabels(spec, { [KEEP_IMAGES_LABEL]: given.trim().toLowerCase() });
}

function withStandbyTraffic(spec: ClusterSpec, given: string | undefined): ClusterSpec {
  if (given === undefined) return spec;
  return withLabels(spec, { [STANDBY_TRAFFIC_LABEL]: String(parseSize('--standby-traffic', given)) });
}

function withKeepLogs(spec: ClusterSpec, { keepLogs, keepLogsSize }: UpdateFlags): ClusterSpec {
  if (keepLogs !== undefined && parseKeepLogs(keepLogs) === undefined)
    throw badValue('--keep-logs', keepLogs, KEEP_LOGS_ALLOWED);
  const timed = keepLogs === undefined ? spec : withLabels(spec, { [KEEP_LOGS_LABEL]: keepLogs });
  if (keepLogsSize === undefined) return timed;
  const bytes = parseSize('--keep-logs-size', keepLogsSize);
  if (bytes < LOG_BYTES_MIN) throw badValue('--keep-logs-size', keepLogsSize, 'write at least 1MiB, such as 5GiB');
  return withLabels(timed, { [KEEP_LOGS_SIZE_LABEL]: String(bytes) });
}

async function joinToken(
  session: Session,
  given: string,
  { rotate, quiet }: { readonly rotate?: boolean; readonly quiet?: boolean },
): Promise<void> {
  const role = parseChoice('role', given, ROLES);
  const present = await find(session, undefined);
  const cluster =
    rotate === true
      ? await change(session, present, specOf(present), {
          workerJoinToken: role === 'worker',
          managerJoinToken: role === 'manager',
        })
      : present;
  const token = cluster.rootCa?.joinTokens?.[role] ?? '';
  if (session.flags.json) return session.print(renderJson({ role, token, managers: await joinAddresses(session) }));
  if (quiet === true) return session.print(token);
  const [address = '<manager address>'] = await joinAddresses(session);
  await session.print(
    [
      `To add a ${role} to this swarm, run on the other machine one of:`,
      '',
      `    swarmd --join-addr ${address} --join-token ${token}`,
      `    docker swarm join --token ${token} ${address}`,
    ].join('\n'),
  );
}

async function joinAddresses({ control, call }: Session): Promise<readonly string[]> {
  return managerAddresses((await control.listNodes({}, call)).nodes);
}

async function showUnlockKey(session: Session, quiet: boolean): Promise<void> {
  const { unlockKey } = await session.ca.getUnlockKey({}, session.call);
  const key = unlockKey.length === 0 ? '' : formatUnlockKey(unlockKey);
  if (session.flags.json) await session.print(renderJson({ locked: key !== '', unlockKey: key }));
  else if (key === '') await session.report.note('Managers are not locked: no key is needed.');
  else if (quiet) await session.print(key);
  else
    await session.print(
      `Managers are locked. Keep this key: without it, a manager that stopped does not start.\n\n    ${key}`,
    );
}

async function change(session: Session, cluster: Cluster, spec: ClusterSpec, rotation: Rotation): Promise<Cluster> {
  const reply = await session.control.updateCluster(
    { clusterId: cluster.id, clusterVersion: cluster.meta?.version, spec, rotation },
    session.call,
  );
  return reply.cluster ?? cluster;
}

/** Finds the cluster by name or id. Default: the only one. */
async function find({ control, call }: Session, given: string | undefined): Promise<Cluster> {
  const name = given ?? DEFAULT_NAME;
  const { clusters } = await control.listClusters({}, call);
  const found = clusters.find(({ id, spec }) => id === name || spec?.annotations?.name === name);
  if (found === undefined) throw new SwarmError(Code.NOT_FOUND, `cluster ${name} not found`);
  return found;
}

function specOf(cluster: Cluster): ClusterSpec {
  return cluster.spec ?? create(ClusterSpecSchema);
}

async function healthOf({ health, call }: Session): Promise<readonly (readonly [service: string, state: string])[]> {
  return Promise.all(
    HEALTH_SERVICES.map(async (service) => {
      try {
        const { status } = await health.check({ service }, call);
        return [service, HealthCheckResponse_ServingStatus[status] ?? ''] as const;
      } catch (error) {
        if (isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.UNIMPLEMENTED)) {
          return [service, 'UNKNOWN'] as const;
        }
        throw error;
      }
    }),
  );
}
