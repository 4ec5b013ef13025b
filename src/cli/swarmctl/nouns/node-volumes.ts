import type { DataVolume } from '../../../api/index.js';
import { listOf, shellWord } from '../../../base/index.js';
import type { NodeVolumes } from '../../../features/data/client/node-volumes.js';
import { DATA_LABEL, nodeTrouble } from '../../../features/data/model/index.js';
import { shownNodeName } from '../names.js';
import { oneLine } from '../render/text.js';
import type { Session } from '../session.js';

export async function tellOfDrain(session: Session, volumes: NodeVolumes): Promise<void> {
  const { node, recorded } = volumes;
  const name = shownNodeName(node);
  const lines = recorded.map(({ name: volume, services }) =>
    services.length === 0
      ? `note: volume ${volume} stays on ${name}, and no service uses it`
      : `warning: volume ${volume} stays on ${name}, so ${listOf(services)} cannot run while the node is drained`,
  );
  const remedy = `to go on elsewhere: ${moveCommand(recorded)}; to go on there: swarmctl node activate ${shellWord(name)}`;
  await tell(session, [...unrecordedLines(volumes), ...lines, ...(recorded.length > 0 ? [remedy] : [])]);
}

/** The user may try `--force` next. */
export async function tellOfRefusedRemoval(session: Session, { node, recorded }: NodeVolumes): Promise<void> {
  if (recorded.length === 0) return;
  const [name, volumes] = [shownNodeName(node), listOf(recorded.map(withServices), Infinity)];
  const first = nodeTrouble(node) === 'down' ? 'bring it back, and run' : 'run';
  await tell(session, [
    `warning: a removal of ${name} would take the files of ${volumes} out of the swarm: first ${first} ${moveCommand(recorded)}`,
  ]);
}

export async function tellOfRemoval(session: Session, volumes: NodeVolumes): Promise<void> {
  const { node, recorded } = volumes;
  const name = shownNodeName(node);
  const lines = recorded.map((volume) => {
    const word = shellWord(volume.name);
    const choices = [
      ...(volume.backupJob ? [`to restore its backup: swarmctl data restore ${word} --as NEW --node NODE`] : []),
      ...(volume.services.length === 0 ? [`if you do not need it: swarmctl data forget ${word}`] : []),
    ];
    const loss = volume.services.length === 0 ? '' : `, so ${listOf(volume.services)} cannot run`;
    return [`warning: volume ${volume.name} has left the swarm with ${name}${loss}`, ...choices].join('; ');
  });
  const remedy = `if that machine still has the files, let it join again, and run swarmctl data assign ${wordsOf(recorded)} --node NODE`;
  await tell(session, [...unrecordedLines(volumes), ...lines, ...(recorded.length > 0 ? [remedy] : [])]);
}

function unrecordedLines({ node, unrecorded }: NodeVolumes): readonly string[] {
  if (unrecorded.length === 0) return [];
  return [
    `warning: tasks start elsewhere without the files of ${listOf(unrecorded, Infinity)}, which stay on ${shownNodeName(node)}; ` +
      `the label ${DATA_LABEL}=stay keeps a service with its volumes`,
  ];
}

function withServices({ name, services }: DataVolume): string {
  return services.length === 0 ? name : `${name} (${listOf(services)})`;
}

function moveCommand(volumes: readonly DataVolume[]): string {
  return `swarmctl data move ${wordsOf(volumes)} --to NODE`;
}

function wordsOf(volumes: readonly DataVolume[]): string {
  return volumes.map(({ name }) => shellWord(name)).join(' ');
}

async function tell(session: Session, lines: readonly string[]): Promise<void> {
  for (const line of lines) await session.note(oneLine(line));
}
