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
import { writtenMounts, type WrittenMount } from './database-mounts.js';
import type { Database } from './databases.js';
import { DATA_SHARED_LABEL } from './labels.js';
import { withServiceValues } from './local-volumes.js';
import { isSameProgram, programOf, type Program } from './programs.js';

/** A service that is stored, or is only planned so far. */
export type DeclaredService = Pick<Service, 'id' | 'spec'>;

/** What a task, or each task of a service, runs and may write to. Two writers are compared to find a second server. */
export interface Writer {
  readonly serviceId: string;
  readonly isJob: boolean;
  readonly program: Program;
  readonly mounts: readonly WrittenMount[];
}

type Place = Pick<WrittenMount, 'source' | 'isVolume' | 'directory'>;

const NO_CONTAINER = create(ContainerSpecSchema);

/** @param commandLine that of its container, if a node asks. */
export function taskAsWriter(task: Task, commandLine = ''): Writer {
  const { serviceId, serviceAnnotations, spec, jobIteration } = task;
  return { isJob: jobIteration !== undefined, ...writerOf(serviceId, serviceAnnotations, spec, commandLine) };
}

export function serviceAsWriter({ id, spec }: DeclaredService): Writer {
  return { isJob: isJob({ spec }), ...writerOf(id, spec?.annotations, spec?.task, '') };
}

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

/** Whether the writer can reach the files of that mount. */
export function writesTo({ mounts }: Writer, files: Place): boolean {
  return mounts.some((mount) => overlap(mount, files));
}

/** What only a manager knows about services, and `mayShareFiles` needs. */
export interface SharingContext {
  readonly services: () => readonly DeclaredService[];
  /** Whether the last deployment of their stack has declared both. */
  readonly wereDeclaredTogether: (one: DeclaredService, other: DeclaredService) => boolean;
}

/**
 * Whether the tasks of two services, or two tasks of one, may write to the files in spite of their conflict. The label
 * for shared files always allows it. Unless both are known servers, so does a sign that the user means both to run.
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
  // Both are sidecars if a third service looks more like the server.
  const likeness = Math.max(likenessToServer(one, files), likenessToServer(other, files));
  return services().some((third) => likenessToServer(third, files) > likeness);
}

/** Whether the labels of a service allow other tasks beside its own. */
export function sharesData(annotations: Pick<Annotations, 'labels'> | undefined): boolean {
  return unlessWrong(() => parseSwitch(DATA_SHARED_LABEL, annotations?.labels[DATA_SHARED_LABEL])) === true;
}

/** The files that a service serves, if its spec alone shows that it is a database. */
export function servedFiles(spec: Service['spec']): WrittenMount | undefined {
  if (sharesData(spec?.annotations)) return undefined;
  const { program, mounts } = serviceAsWriter({ id: 'id', spec });
  const isServer = ({ database }: WrittenMount): boolean => database === program.serves || program.commandLine === '';
  return mounts.find((mount) => mount.database !== undefined && isServer(mount) && !isNewInEachTask(mount));
}

/** Whether the next task of a slot gets other files. */
function isNewInEachTask({ source, directory }: WrittenMount): boolean {
  return /\.Task\.(ID|Name)/.test(source + directory);
}

/**
 * How much the service looks like the server of the files: 0 not at all, 1 by the path of its mount, 2 by its program
 * too.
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
