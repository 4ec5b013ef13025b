import {
  containerOfSpec,
  create,
  DataLossSchema,
  Mount_Type,
  type Mount,
  type Service,
} from '../../../../api/index.js';
import { isUp } from '../../../../manager/orchestrator/task.js';
import { sameProgram } from '../../../../specs/task-dirty.js';
import { databaseAt, keepsRows, mayKeepImageVolumes, programOf } from '../../../data/model/index.js';
import { problemWith, writtenServices, type Change, type Problem } from './change.js';
import { keepsRunning } from './left-volumes.js';

/** Where database images read their settings and the scripts for their first start. */
const SETTINGS_PATH = /^\/(etc|run|docker-entrypoint-initdb\.d)(\/|$)/;

/** Finds running databases whose files go with their tasks, if the change replaces those tasks. */
export function unkeptDatabases(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap(({ name, old, next }) => {
    if (old === undefined || sameProgram(old.spec?.task, next.spec?.task) || !losesFilesWithTasks(old)) return [];
    if (!change.facts.tasks.some((task) => task.serviceId === old.id && isUp(task))) return [];
    const text = `${name} has its database in an anonymous volume for each task, so the new tasks start EMPTY`;
    const remedy = `to keep the rows, dump them first, and load them once it mounts a volume such as ${name}-{{.Task.Slot}}`;
    return problemWith(name, create(DataLossSchema, { name, isUncertain: true, text, remedy }));
  });
}

function losesFilesWithTasks(service: Service): boolean {
  const container = containerOfSpec(service.spec?.task);
  if (container === undefined || !keepsRunning(service) || !keepsRows(programOf(container).serves)) return false;
  const own = container.mounts.filter(({ target }) => databaseAt(target) !== undefined);
  if (own.length > 0) return own.every(({ type, source }) => type === Mount_Type.VOLUME && source === '');
  return !mayKeepImageVolumes(service.spec) && !container.mounts.some(mayHoldDatabase);
}

/** A file of settings may direct the server to any path. */
function mayHoldDatabase({ source, target, readonly }: Mount): boolean {
  return source !== '' && !readonly && !SETTINGS_PATH.test(target);
}
