import {
  containerOfSpec,
  isSwarmImage,
  Mount_Type,
  parseSwitch,
  unlessWrong,
  type Service,
} from '../../../api/index.js';
import { DATA_SHARED_LABEL } from './labels.js';
import { slotOfVolume, staysWithData, volumePattern } from './local-volumes.js';
import { sharesAmongTasks } from './volume-handover.js';

type Declared = Pick<Service, 'id' | 'spec'>;

/** Whether the service keeps a task running that writes to the volume, and has not said that others may too. */
export function isLastingWriter(service: Declared, volume: string): boolean {
  const mode = service.spec?.mode;
  if (mode?.case !== 'replicated' || mode.value.replicas === 0n || sharesData(service)) return false;
  return writtenPaths(service, volume).length > 0;
}

/**
 * Whether one service looks like the other under a new name: both stay with the volume, and run the same program on it.
 * A program whose own tasks share the volume is no danger to itself.
 */
export function areTwins(one: Declared, other: Declared, volume: string): boolean {
  const isExclusive = (service: Declared): boolean =>
    staysWithData(service.spec) && isLastingWriter(service, volume) && !sharesAmongTasks(service, volume);
  if (!isExclusive(one) || !isExclusive(other) || programOf(one) !== programOf(other)) return false;
  return writtenPaths(one, volume).some((path) => writtenPaths(other, volume).includes(path));
}

function sharesData({ spec }: Declared): boolean {
  return unlessWrong(() => parseSwitch(DATA_SHARED_LABEL, spec?.annotations?.labels[DATA_SHARED_LABEL])) === true;
}

function writtenPaths(service: Declared, volume: string): readonly string[] {
  return (containerOfSpec(service.spec?.task)?.mounts ?? []).flatMap(
    ({ type, source, target, readonly, volumeOptions }) => {
      const pattern = type === Mount_Type.VOLUME && volumePattern(source, service.id, service.spec?.annotations);
      const isWritten = !readonly && pattern && slotOfVolume(pattern, volume) !== undefined;
      return isWritten ? `${volumeOptions?.subpath ?? ''}:${target}` : [];
    },
  );
}

/** The image's tag often changes together with the name, and built images are named after their service. */
function programOf(service: Declared): string {
  const { image = '', command = [], args = [] } = containerOfSpec(service.spec?.task) ?? {};
  const repository = isSwarmImage(image) ? '' : image.replace(/@.*/, '').replace(/:[^/]*$/, '');
  return JSON.stringify([repository, command, args]);
}
