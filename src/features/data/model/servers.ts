import {
  containerOfSpec,
  create,
  ContainerSpecSchema,
  isJob,
  parseSwitch,
  Rivalry,
  unlessWrong,
  type Annotations,
  type Service,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { writtenMounts, type WrittenMount } from './database-mounts.js';
import type { Database } from './databases.js';
import { DATA_SHARED_LABEL } from './labels.js';
import { cachedForSpec, withServiceValues } from './local-volumes.js';
import { isSameProgram, programOf, type Program } from './programs.js';

/** A service that is stored, or is only planned so far. */
export type DeclaredService = Pick<Service, 'id' | 'spec'>;

/**
 * The program that a task or service runs, and the mounts that it may write to. Two writers are compared to find out
 * whether both would be database servers on the same files.
 */
export interface Writer {
  readonly serviceId: string;
  readonly isJob: boolean;
  readonly program: Program;
  readonly mounts: readonly WrittenMount[];
}

type Place = Pick<WrittenMount, 'source' | 'isVolume' | 'directory'>;

const NO_CONTAINER = create(ContainerSpecSchema);

/**
 * Describes the program and the writable mounts of a task.
 * @param commandLine the command line of the task's container. Only the task's node knows it.
 */
export function taskAsWriter(task: Task, commandLine = ''): Writer {
  const { serviceId, serviceAnnotations, spec, jobIteration } = task;
  return { isJob: jobIteration !== undefined, ...writerOf(serviceId, serviceAnnotations, spec, commandLine) };
}

/** Describes the program and the writable mounts that each task of the service has. */
export const serviceAsWriter = cachedForSpec(
  ({ id, spec }): Writer => ({ isJob: isJob({ spec }), ...writerOf(id, spec?.annotations, spec?.task, '') }),
);

/**
 * The conflict between two writers of a database's files: both are known to be its server, both run the same program,
 * or there is none. `mayShareFiles` may still allow both to run.
 */
export function rivalryOf(one: Writer, other: Writer, database: Database): Rivalry {
  if (one.program.serves === database && other.program.serves === database) return Rivalry.SERVERS;
  if (one.isJob || other.isJob) return Rivalry.NONE;
  const isSame = one.serviceId === other.serviceId || isSameProgram(one.program, other.program);
  return isSame ? Rivalry.SAME_PROGRAM : Rivalry.NONE;
}

/** Whether one of the writer's mounts contains that directory, or lies inside it. */
export function writesTo({ mounts }: Writer, files: Place): boolean {
  return mounts.some((mount) => overlap(mount, files));
}

/** The facts about services that `mayShareFiles` needs. Only a manager knows them. */
export interface SharingContext {
  readonly services: () => readonly DeclaredService[];
  /** Whether the last deployment of their stack has contained both services. */
  readonly wereDeclaredTogether: (one: DeclaredService, other: DeclaredService) => boolean;
}

/**
 * Whether the tasks of two services, or two tasks of one service, may write to a database's files in spite of their
 * conflict. The label `com.swarmkit.data.shared` on either service always allows it. Two known database servers need
 * that label. Other services may also share the files if they were deployed together, or if a third service looks more
 * like the database server than both.
 */
export function mayShareFiles(
  [one, other]: readonly [DeclaredService | undefined, DeclaredService | undefined],
  rivalry: Rivalry,
  files: Pick<WrittenMount, 'source' | 'isVolume'>,
  { services, wereDeclaredTogether }: SharingContext,
): boolean {
  if (sharesData(one?.spec?.annotations) || sharesData(other?.spec?.annotations)) return true;
  if (rivalry === Rivalry.SERVERS || one === undefined || other === undefined) return false;
  if (one.id !== other.id && wereDeclaredTogether(one, other)) return true;
  // If a third service looks more like the database server, these two are only its helpers, such as for backups.
  const likeness = Math.max(likenessToServer(one, files), likenessToServer(other, files));
  return services().some((third) => likenessToServer(third, files) > likeness);
}

/** Whether the label `com.swarmkit.data.shared` says that the service may use its files together with other writers. */
export function sharesData(annotations: Pick<Annotations, 'labels'> | undefined): boolean {
  return unlessWrong(() => parseSwitch(DATA_SHARED_LABEL, annotations?.labels[DATA_SHARED_LABEL])) === true;
}

/** The mount that has the database's files, if the spec alone shows that the service is a database server. */
export function servedFiles(spec: Service['spec']): WrittenMount | undefined {
  if (sharesData(spec?.annotations)) return undefined;
  const { program, mounts } = serviceAsWriter({ id: 'id', spec });
  const isServer = ({ database }: WrittenMount): boolean => database === program.serves || program.commandLine === '';
  const served = mounts.filter((mount) => mount.database !== undefined && isServer(mount) && !isNewInEachTask(mount));
  // The volume of an image's VOLUME hides a part of the volume around it.
  const hides = (inner: WrittenMount, outer: WrittenMount): boolean =>
    inner !== outer && isWithin(inner.target, outer.target) && inner.isChosen === outer.isChosen;
  return served.find((mount) => !served.some((other) => hides(other, mount)));
}

/** Whether the mount's name or directory contains the task's id or name, so that each task gets different files. */
function isNewInEachTask({ source, directory }: WrittenMount): boolean {
  return /\.Task\.(ID|Name)/.test(source + directory);
}

/**
 * How much the service looks like the database server of the files. The result is 0 for not at all, 1 if it mounts them
 * at a database's usual path, and 2 if it also runs a database server's program.
 */
function likenessToServer(service: DeclaredService, files: Pick<WrittenMount, 'source' | 'isVolume'>): number {
  const writer = serviceAsWriter(service);
  const mounts = writer.mounts.filter((mount) => overlap(mount, { ...files, directory: '/' }));
  if (writer.isJob || !mounts.some(({ database }) => database !== undefined)) return 0;
  return writer.program.serves === undefined ? 1 : 2;
}

function overlap(one: Place, other: Place): boolean {
  const isNested = one.directory.startsWith(other.directory) || other.directory.startsWith(one.directory);
  return one.source === other.source && one.isVolume === other.isVolume && isNested;
}

function writerOf(serviceId: string, service: Annotations | undefined, spec: TaskSpec | undefined, line: string) {
  const container = containerOfSpec(spec) ?? NO_CONTAINER;
  const program = programOf(container, line);
  const mounts = writtenMounts(container, program).map((mount) => ({
    ...mount,
    source: withServiceValues(mount.source, serviceId, service),
    directory: withServiceValues(mount.directory, serviceId, service),
  }));
  return { serviceId, program, mounts };
}
