import { containerOfSpec, Mount_Type, type Service, type ServiceSpec } from '../api/index.js';
import { FOLDERS_LABEL } from './labels.js';

/** The engine has no code for these errors: the source of a bind mount is missing, or the directory of a volume. */
const NO_SOURCE = /bind source path does not exist: (\/[^;)]*)/;
const NO_DIRECTORY = /failed to mount local volume: mount (\/[^/:][^:]*):[^;]*: no such file or directory/;

/**
 * The remedy if a task lacks a path of its node that the service's previous version mounts too, as after the project's
 * folder was moved. A rollback would then fail in the same way.
 * @param error that of the task, or a text that quotes it.
 */
export function lostPathRemedy({ spec, previousSpec }: Service, error: string): string | undefined {
  const source = NO_SOURCE.exec(error)?.[1];
  const path = source ?? NO_DIRECTORY.exec(error)?.[1];
  if (path === undefined) return undefined;
  const remedy = putBackRemedy(path);
  // In a first version the path may be misspelt, unless a deployment has bound the volume of a folder to it.
  const hasFolders = containerOfSpec(spec?.task)?.labels[FOLDERS_LABEL] !== undefined;
  if (previousSpec === undefined) return source === undefined && hasFolders ? remedy : undefined;
  // The error does not reliably name the volume, so each one counts.
  const suspects = source === undefined ? sourcesOf(spec, Mount_Type.VOLUME) : [source];
  const earlier = sourcesOf(previousSpec, source === undefined ? Mount_Type.VOLUME : Mount_Type.BIND);
  return suspects.every((one) => earlier.includes(one)) ? remedy : undefined;
}

/** Why a task that runs on a bound directory must not be replaced. */
export function goneDirectoryText(directory: string): string {
  return `the folder ${directory} is gone, so no new task could start: ${putBackRemedy(directory)}`;
}

function putBackRemedy(path: string): string {
  return `put ${path} back on its node; or, if it has moved for good, deploy from its new place`;
}

function sourcesOf(spec: ServiceSpec | undefined, type: Mount_Type): readonly string[] {
  return (containerOfSpec(spec?.task)?.mounts ?? []).flatMap((mount) => (mount.type === type ? mount.source : []));
}
