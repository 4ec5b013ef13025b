import {
  containerOfSpec,
  DataLoss_Kind,
  imageOfSpec,
  nameOf,
  stackOf,
  taskState,
  TaskState,
  type Service,
} from '../../../../api/index.js';
import { argv, commandLine } from '../../../../base/index.js';
import { lossOfKind } from '../../../../specs/losses.js';
import {
  byLastUse,
  dataRecord,
  droppedDatabaseRemedy,
  isImageMount,
  majorVersionOf,
  servedFiles,
} from '../../../data/model/index.js';
import { problemWith, type Change, type Problem } from './change.js';
import { successions } from './left-volumes.js';

/** Finds servers of PostgreSQL that would get a major version which cannot open their files. */
export function otherMajorVersions(change: Change): readonly Problem[] {
  return successions(change).flatMap(({ old, next }) => {
    const [from, to] = [old, next].map(({ spec }) => majorVersionOf(imageOfSpec(spec?.task)));
    if (from === undefined || to === undefined || from === to) return [];
    const [files, later] = [servedFiles(old.spec), servedFiles(next.spec)];
    if (files === undefined || files.source !== later?.source || !hasServed(change, old, files.source)) return [];
    const service = nameOf(next);
    const text = `${service} would stop: PostgreSQL ${to} cannot open the files of version ${from} in ${files.source}`;
    const remedy = `to keep it running, stay with ${imageOfSpec(old.spec?.task)}${upgradeSteps(next, files)}`;
    return problemWith(service, lossOfKind(DataLoss_Kind.OUTAGE, service, text, remedy));
  });
}

/** Whether the service's version has opened the files. If it fails on them, another version may be the correction. */
function hasServed({ tx, facts }: Change, service: Service, volume: string): boolean {
  const image = imageOfSpec(service.spec?.task);
  const tasks = byLastUse(facts.tasks.filter(({ serviceId }) => serviceId === service.id));
  const started = tasks.filter((task) => taskState(task) >= TaskState.RUNNING);
  const [last] = started;
  if (last === undefined) return tasks.length === 0 && dataRecord(tx, volume)?.isNew === false;
  return taskState(last) !== TaskState.FAILED && majorVersionOf(imageOfSpec(last.spec)) === majorVersionOf(image);
}

function upgradeSteps({ spec }: Service, { source, isVolume }: { source: string; isVolume: boolean }): string {
  if (!isVolume || stackOf(spec) === undefined) return '';
  const ofImage = containerOfSpec(spec?.task)?.mounts.find((mount) => mount.source === source && isImageMount(mount));
  if (ofImage !== undefined) return `, or ${droppedDatabaseRemedy(ofImage)}`;
  const backUp = commandLine(argv`swarmctl data backup ${source}`);
  const restore = commandLine(argv`swarmctl data restore ${source} --method dump`);
  return `. To upgrade, stop its clients; run ${backUp}; make this change with --detach and --lose; then run ${restore}`;
}
