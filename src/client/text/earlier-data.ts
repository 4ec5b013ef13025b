import { minuteText, msFromTimestamp, type Deployment } from '../../api/index.js';
import { argv, commandLine, oneLine } from '../../base/index.js';

/**
 * Names the first backup that a deployment has made after a revision, for somebody who goes back to that revision.
 * @param deployments the oldest first.
 */
export function earlierDataLines(deployments: readonly Deployment[], target: number, program: string): string[] {
  const first = deployments.find(
    ({ order, revision, wayBack }) =>
      Object.keys(order?.snapshots ?? {}).length > 0 && (revision === 0 ? wayBack >= target : revision > target),
  );
  if (first?.order === undefined) return [];
  const before = `${first.revision === 0 ? 'a deployment' : `revision ${first.revision}`}, at ${minuteText(msFromTimestamp(first.startedAt))}`;
  const { snapshots } = first.order;
  const commands = [...Map.groupBy(Object.keys(snapshots), (volume) => snapshots[volume] ?? '')].flatMap(
    ([id, volumes]) =>
      id === ''
        ? volumes.map((volume) => argv`swarmctl data snapshots ${volume}`)
        : [argv`swarmctl data restore ${volumes} --snapshot ${id}`],
  );
  return [
    `a rollback keeps the current data; afterwards, you can replace them with the backup from before ${before}:`,
    ...commands.map((command) => `  ${oneLine(commandLine(command, program))}`),
  ];
}
