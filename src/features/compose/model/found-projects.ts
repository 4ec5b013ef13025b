import type { ComposeContainer, NodeInventory } from '../../../api/index.js';
import { compareTexts, listOf, shellWord } from '../../../base/index.js';
import type { Project } from './project.js';
import { swarmName } from './swarm-names.js';

/** More projects than this, each with its folder and node, do not fit into a sentence. */
const DESCRIBED_MAX = 3;

/** A Compose project that has containers on a node. */
export interface FoundProject {
  readonly name: string;
  readonly node: NodeInventory;
  readonly directory: string;
  readonly containers: readonly ComposeContainer[];
  readonly isRunning: boolean;
  /** The flag that selects this project for a takeover, such as `--adopt=shop` or `--adopt=shop@node1`. */
  readonly flag: string;
}

/** Lists the Compose projects that have containers on these nodes. A project that is on two nodes is listed twice. */
export function projectsOn(nodes: readonly NodeInventory[]): readonly FoundProject[] {
  return nodes.flatMap((node) =>
    [...Map.groupBy(node.containers, ({ project }) => project)].map(([name, containers]) => {
      const isUnique = nodes.every((other) => other === node || other.containers.every((one) => one.project !== name));
      return {
        name,
        node,
        containers,
        directory: (containers.find(({ isRunning }) => isRunning) ?? containers[0])?.directory ?? '',
        isRunning: containers.some(({ isRunning }) => isRunning),
        flag: `--adopt=${shellWord(isUnique ? name : `${name}@${node.hostname}`)}`,
      };
    }),
  );
}

/**
 * Tries the names in order, and returns the projects for the first name that matches any. Running projects take
 * precedence over stopped projects, even if they match only a later name.
 * @param names each is `PROJECT` or `PROJECT@NODE`.
 */
export function projectsNamed(found: readonly FoundProject[], names: readonly string[]): readonly FoundProject[] {
  const byName = names.map((one) => found.filter(({ name, node }) => [name, `${name}@${node.hostname}`].includes(one)));
  const running = byName.map((alike) => alike.filter(({ isRunning }) => isRunning));
  return [...running, ...byName].find((alike) => alike.length > 0) ?? [];
}

/**
 * Whether the project on a node has the same service names as the project to deploy. Unrelated projects may have them
 * too, so the user must confirm a takeover.
 */
export function hasSameServices({ containers }: FoundProject, { services }: Project): boolean {
  const names = new Set(containers.flatMap(({ service, isOneOff }) => (isOneOff ? [] : swarmName(service))));
  return names.symmetricDifference(new Set(Object.keys(services))).size === 0;
}

/** Names the project with its folder and node, for a message. */
export function describeProject({ name, node, directory }: FoundProject): string {
  return `the Compose project ${name} in ${directory} on ${node.hostname}`;
}

/** The error text for an `--adopt` that has found no project or several, with the remedy. */
export function choiceObstacle(nodes: readonly NodeInventory[], names: readonly string[]): string {
  const found = projectsOn(nodes);
  const matches = projectsNamed(found, names);
  if (matches.length > 0) return `several nodes have that project: choose ${choices(matches)}`;
  const remedy = 'if it was taken down, start it with docker compose up, or deploy without --adopt';
  const others = found.length > 0 ? `; if it has another name there, choose ${choices(found)}` : '';
  const cause = `found no containers of a Compose project named ${[...new Set(names)].join(' or ')}`;
  return `${[cause, ...unansweredOf(nodes)].join('; ')}: ${remedy}${others}`;
}

/** The flags that select these projects, by name. A long list has only the names. */
function choices(among: readonly FoundProject[]): string {
  const sorted = among.toSorted((a, b) => compareTexts(a.flag, b.flag));
  if (sorted.length <= DESCRIBED_MAX)
    return sorted.map(({ flag, directory, node }) => `${flag} (${directory} on ${node.hostname})`).join(' or ');
  return `--adopt=NAME, with one of ${sorted.map(({ flag }) => flag.slice('--adopt='.length)).join(', ')}`;
}

/** Says which nodes could not be asked, with one text for each reason. */
export function unansweredOf(nodes: readonly NodeInventory[]): readonly string[] {
  return [...Map.groupBy(nodes, ({ unanswered }) => unanswered)].flatMap(([why, silent]) =>
    why === '' ? [] : `${listOf(silent.map(({ hostname }) => hostname))} could not be asked (${why})`,
  );
}
