import { Help, type Command, type HelpConfiguration } from 'commander';

import { pathOf } from '../../command-tree.js';
import { commandHint, findCommand } from '../docker-hint.js';
import { SPELLINGS_HEADING } from '../spellings.js';
import { UsageError } from '../usage-error.js';
import { examplesOf } from './examples.js';
import { OVERVIEW, TOPICS } from './topics.js';

/** Descriptions in the help are wrapped if they have at least this many columns. */
const WRAPPED_COLUMNS_MIN = 30;

/**
 * @param isComplete whether a program reads the help. Programs discover commands and flags there, so they also get the
 * other spellings of flags, and after the overview the list of all nouns and global flags.
 */
export function helpFormat(isComplete: () => boolean): HelpConfiguration {
  const standard = new Help();
  return {
    minWidthToWrap: WRAPPED_COLUMNS_MIN,
    subcommandTerm: (command) => standard.subcommandTerm(command).replace(' [options]', ''),
    formatItemList: (heading, items, helper) =>
      heading === SPELLINGS_HEADING && !isComplete() ? [] : standard.formatItemList(heading, items, helper),
    formatHelp(command, helper) {
      const page = standard.formatHelp.call(helper, command, helper);
      if (command.parent === null) return isComplete() ? OVERVIEW + page.slice(page.indexOf('\nOptions:')) : OVERVIEW;
      const examples = examplesOf(pathOf(command)).map(({ purpose, line }) => `  # ${purpose}\n  ${line}\n`);
      return examples.length === 0 ? page : `${page}\nExamples:\n${examples.join('')}`;
    },
  };
}

/** What `swarmctl help WORDS` prints. */
export function helpPage(root: Command, words: readonly string[]): string {
  const { command, next } = findCommand(root, words);
  if (next === undefined || command.commands.length === 0) return command.helpInformation();
  const topic = TOPICS.get(next);
  if (topic !== undefined) return topic;
  const hint = commandHint(root, pathOf(command), next) ?? 'see swarmctl help';
  throw new UsageError(`unknown command '${next}' (${hint})`);
}
