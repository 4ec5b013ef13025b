import { shownNodeName, type DataVolume, type MemberAdvice } from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import { moveCommand } from '../model/index.js';
import type { NodeVolumes } from './node-volumes.js';

/** Lines about a node's volumes, and then what the user can do. */
export interface NodeAdvice {
  readonly lines: readonly string[];
  readonly remedies: readonly { readonly text: string; readonly command?: string }[];
}

/** What a drain means for the node's volumes, and the commands that let their tasks run again. */
export function drainAdvice(volumes: NodeVolumes, members: MemberAdvice | undefined): NodeAdvice {
  const { node, recorded } = volumes;
  const name = shownNodeName(node);
  const lines = withoutMembers(recorded, members).map(({ name: volume, services }) =>
    services.length === 0
      ? `note: volume ${volume} stays on ${name}, and no service uses it`
      : `warning: volume ${volume} stays on ${name}, so ${listOf(services)} cannot run while the node is drained`,
  );
  if (members !== undefined) return withMembers(lines, members, `${name} keeps ${listOf(members.volumes, Infinity)}`);
  const remedies = [
    { text: 'to run elsewhere', command: moveLine(recorded) },
    { text: 'to run there again', command: commandLine(argv`swarmctl node activate ${name}`) },
  ];
  return { lines, remedies: recorded.length > 0 ? remedies : [] };
}

/** The steps that replace the node's members of replicated groups, because its removal is only one of them. */
export function refusedRemovalAdvice({ node }: NodeVolumes, members: MemberAdvice | undefined): NodeAdvice {
  if (members === undefined) return { lines: [], remedies: [] };
  return { lines: [`${shownNodeName(node)} has members of a replicated group`], remedies: remediesOf(members) };
}

/** What the removal of a node has meant for its volumes, and how to get the files back. */
export function removalAdvice(volumes: NodeVolumes, members: MemberAdvice | undefined): NodeAdvice {
  const { node, recorded } = volumes;
  const name = shownNodeName(node);
  const lines = withoutMembers(recorded, members).map((volume) => {
    const restore = commandLine(argv`swarmctl data restore ${volume.name}`);
    const forget = commandLine(argv`swarmctl data forget ${volume.name}`);
    const choices = [
      ...(volume.backupJob && members === undefined ? [`to restore its backup: ${restore}`] : []),
      ...(volume.services.length === 0 ? [`if you do not need it: ${forget}`] : []),
    ];
    const loss = volume.services.length === 0 ? '' : `, so ${listOf(volume.services)} cannot run`;
    return [`warning: volume ${volume.name} has left the swarm with ${name}${loss}`, ...choices].join('; ');
  });
  if (members !== undefined)
    return withMembers(lines, members, `${name} has left the swarm with ${listOf(members.volumes, Infinity)}`);
  const assign = commandLine(argv`swarmctl data assign ${recorded.map((one) => one.name)} --node NODE`);
  const remedy = `if that machine still has the files, let it join again, and run ${assign}`;
  return { lines: [...lines, ...(recorded.length > 0 ? [remedy] : [])], remedies: [] };
}

function withoutMembers(volumes: readonly DataVolume[], members: MemberAdvice | undefined): readonly DataVolume[] {
  return volumes.filter(({ name }) => members?.volumes.includes(name) !== true);
}

/** @param fact what has happened to the members' volumes. */
function withMembers(lines: readonly string[], members: MemberAdvice, fact: string): NodeAdvice {
  const groups = members.groupsWithoutMajority;
  const line =
    groups.length === 0
      ? `note: ${fact}, and the other members carry on`
      : `warning: ${fact}, and too few other members of ${listOf(groups)} are healthy for a majority`;
  return { lines: [...lines, line], remedies: remediesOf(members) };
}

function remediesOf({ steps }: MemberAdvice): NodeAdvice['remedies'] {
  return steps.map(({ sentence, command }) => ({
    text: sentence.replace(/:$/, ''),
    ...(command.length > 0 && { command: commandLine(command) }),
  }));
}

function moveLine(volumes: readonly DataVolume[]): string {
  return commandLine(moveCommand(volumes.map(({ name }) => name)));
}
