import type { Command, Option } from 'commander';

/** A command as shown by help, completion and manual pages. */
export interface CommandEntry {
  /** Its name and aliases. */
  readonly names: readonly string[];
  readonly description: string;
  /** Operands, written as in the usage line: `<service>`, `[flags...]`. */
  readonly operands: readonly string[];
  /** All options except those hidden from help. */
  readonly options: readonly Option[];
  readonly examples: readonly Example[];
  readonly commands: readonly CommandEntry[];
}

export interface Example {
  readonly purpose: string;
  readonly line: string;
}

/** The names that lead to a command, without the program's. */
export function pathOf(command: Command): readonly string[] {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()];
}

/** A command with all its subcommands. */
export function commandTree(
  command: Command,
  examplesOf?: (path: readonly string[]) => readonly Example[],
): CommandEntry {
  const help = command.createHelp();
  return {
    names: [command.name(), ...command.aliases()],
    description: command.description(),
    operands: command.registeredArguments.map((operand) => {
      const name = operand.name() + (operand.variadic ? '...' : '');
      return operand.required ? `<${name}>` : `[${name}]`;
    }),
    options: help.visibleOptions(command),
    examples: examplesOf?.(pathOf(command)) ?? [],
    commands: help
      .visibleCommands(command)
      .filter((below) => below.name() !== 'help')
      .map((below) => commandTree(below, examplesOf)),
  };
}
