import { isSwarmImage, Mount_Type, type ContainerSpec } from '../../../api/index.js';
import { cachedIfFrozen } from '../../../base/index.js';
import { DATABASES, type Database } from './databases.js';

/** What a container runs. */
export interface Program {
  /** The image without its tag. Empty for an image that the swarm has built, whose name only repeats the service's. */
  readonly repository: string;
  /**
   * The command and its arguments, in one line. Empty if the spec leaves the command to the image, because only a node
   * knows the image's command.
   */
  readonly commandLine: string;
  /** The kind of database that the program serves. Undefined if it is not known to be a database server. */
  readonly serves: Database | undefined;
}

/** Words that may stand before the program in a command: shells and other starters, their flags, and variables. */
const STARTER = /^((ba|a|da)?sh|exec|env|tini|dumb-init|nice|then|do|else|.*entrypoint.*|-.*|\w+=.*|)$/;

/**
 * Starters that are followed by the name of a user, as in `gosu postgres psql`. The user's name is skipped, because it
 * often equals the name of the server's program.
 */
const USER_SWITCHES = ['gosu', 'su-exec', 'su', 'setuidgid'];

/** Flags with which a server only prints something, and opens no files. */
const INFO_FLAG = /(^|\s)--(version|help)(\s|$)/;

/**
 * What a container runs, as far as its spec or its command line tells.
 * @param commandLine as the engine has put it together, with the entrypoint and the command of the image.
 */
export function programOf(container: ContainerSpec, commandLine = ''): Program {
  return commandLine === '' ? declaredProgram(container) : readProgram(container, commandLine);
}

const declaredProgram = cachedIfFrozen(readProgram);

function readProgram({ image, command, args }: ContainerSpec, commandLine = ''): Program {
  const repository = isSwarmImage(image) ? '' : image.replace(/@.*/, '').replace(/:[^/]*$/, '');
  const line = commandLine || [...command, ...args].join(' ');
  // A database image starts its server if the arguments are empty, or begin with a flag or a configuration file.
  const isDefault = command.length === 0 && /^(-|$)|\.conf$/.test(args[0] ?? '') && !INFO_FLAG.test(line);
  const name = repository.slice(repository.lastIndexOf('/') + 1);
  const byImage = isDefault ? DATABASES.find(({ images }) => images.test(name)) : undefined;
  return { repository, commandLine: line, serves: serverIn(line) ?? byImage };
}

/** The database whose server this command line, which may be a script, starts. */
export function serverIn(commandLine: string): Database | undefined {
  // Only commands that contain the name of a database server are parsed. That saves time on the scripts of backup jobs,
  // which have hundreds of commands.
  const named = DATABASES.flatMap(({ programs }) => programs).filter((program) => commandLine.includes(program));
  const commands = commandLine
    .split(/[;&|\n]/)
    .filter((command) => named.some((program) => command.includes(program)) && !INFO_FLAG.test(command));
  const started = commands.map(startedBy);
  return DATABASES.find(({ programs }) => programs.some((program) => started.includes(program)));
}

/**
 * Whether a database server listens on this port of a container. The name of a built image does not tell, so a
 * database's usual port counts too if the container has files of its own. A proxy in front of a database has none.
 */
export function isDatabasePort(container: ContainerSpec, targetPort: number): boolean {
  const hasFiles = container.mounts.some(({ type, readonly }) => type !== Mount_Type.TMPFS && !readonly);
  return programOf(container).serves !== undefined || (hasFiles && DATABASES.some(({ port }) => port === targetPort));
}

/** Whether two programs are the same, apart from the image's tag and from flags that one of them adds. */
export function isSameProgram(one: Program, other: Program): boolean {
  const addsFlagsTo = (longer: Program, { commandLine }: Program): boolean =>
    `${longer.commandLine} `.startsWith(`${commandLine} -`.trimStart());
  return (
    one.repository === other.repository &&
    (one.commandLine === other.commandLine || addsFlagsTo(one, other) || addsFlagsTo(other, one))
  );
}

/** The program that a shell command starts, without its directory. */
function startedBy(command: string): string | undefined {
  const words = command.split(/[\s'"]+/).map((word) => (word.includes('=') ? word : word.replace(/.*\//, '')));
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? '';
    if (USER_SWITCHES.includes(word)) at += words[at + 1] === '-' ? 2 : 1;
    else if (!STARTER.test(word)) return word;
  }
  return undefined;
}
