// The volume of a project's folder may be bound to a directory of its node. `docker volume rm` leaves the files in that
// directory, but the node no longer knows of them. So the list of copies remembers the directory.
import { DataCopy_Kind, DataLoss_Fate, type DataCopy, type DataLoss } from '../../../api/index.js';
import { argv, commandLine, type Argv } from '../../../base/index.js';
import { lossOf } from './copy-losses.js';
import { DIRECTORY_LABEL } from './labels.js';

/** What a restore or an assignment of these copies' volumes leaves behind in directories of the hosts. */
export function lossesOfDirectories(copies: readonly DataCopy[]): readonly DataLoss[] {
  return copies.filter(isLatestDirectory).flatMap((copy) => {
    const { volume, name, nodeId, hostname } = copy;
    const isRecreated = copies.some((one) => one.name === volume && one.nodeId === nodeId && one.isSeen);
    const steps = [...(isRecreated ? [argv`docker volume rm ${volume}`] : []), bindingCommand(volume, name)].map(
      (step) => commandLine(step),
    );
    const assign = commandLine(argv`swarmctl data assign ${volume} --node ${hostname}`);
    const text = `to continue with that folder instead, run ${steps.join(' and ')} on ${hostname}, and then ${assign}`;
    return lossOf(copy, DataLoss_Fate.LEFT_BEHIND, 'stays there unused', { text, command: '' }) ?? [];
  });
}

function bindingCommand(volume: string, directory: string): Argv {
  const [label, device] = [`${DIRECTORY_LABEL}=true`, `device=${directory}`];
  return argv`docker volume create --label ${label} --opt type=none --opt o=bind --opt ${device} ${volume}`;
}

/** Whether this is a directory that has the latest files of a volume, which itself was removed. */
export function isLatestDirectory({ kind, isOutdated }: DataCopy): boolean {
  return kind === DataCopy_Kind.DIRECTORY && !isOutdated;
}
