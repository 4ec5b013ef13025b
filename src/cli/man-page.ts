import type { Option } from 'commander';

import type { CommandEntry } from './command-tree.js';

/** The parts of a manual page that do not come from the commands. */
export interface ManPage {
  /** 1 for user commands, 8 for administration commands. */
  readonly section: 1 | 8;
  readonly version: string;
  /** Other pages, such as `swarmd(8)`. */
  readonly seeAlso: readonly string[];
}

/** The manual page of a program, in the man(7) format. */
export function manPage(tree: CommandEntry, { section, version, seeAlso }: ManPage): string {
  const [name = ''] = tree.names;
  return [
    `.TH ${name.toUpperCase()} ${section} "" "swarmkit-ts ${version}"`,
    '.SH NAME',
    text(`${name} - ${tree.description.replace(/\.$/, '')}`),
    '.SH SYNOPSIS',
    usage(tree, []),
    ...(tree.options.length === 0 ? [] : ['.SH OPTIONS', ...tree.options.flatMap(optionLines)]),
    ...(tree.commands.length === 0
      ? []
      : ['.SH COMMANDS', ...tree.commands.flatMap((entry) => command(entry, [name]))]),
    '.SH SEE ALSO',
    text(seeAlso.join(', ')),
    '',
  ].join('\n');
}

/** A command and its subcommands. Options common to all commands are only at the top of the page. */
function command(entry: CommandEntry, before: readonly string[]): readonly string[] {
  const [name = '', ...aliases] = entry.names;
  const own = entry.options.filter(({ helpGroupHeading, long }) => helpGroupHeading === undefined && long !== '--help');
  const below = entry.commands.flatMap((each) => command(each, [...before, name]));
  const alias = aliases.length === 0 ? '' : ` (also: ${aliases.join(', ')})`;
  return [
    `.SS ${text([...before.slice(1), name].join(' '))}`,
    ...(entry.commands.length === 0 ? [usage(entry, before), '.PP'] : []),
    text(`${entry.description}${alias}`),
    ...own.flatMap(optionLines),
    ...entry.examples.flatMap(({ purpose, line }) => ['.PP', text(`${purpose}:`), '.IP', text(line)]),
    ...below,
  ];
}

function usage({ names, operands, options, commands }: CommandEntry, before: readonly string[]): string {
  const rest = [options.length === 0 ? '' : '[options]', ...operands, commands.length === 0 ? '' : '[command]'];
  return `.B ${text([...before, names[0]].join(' '))}\n${text(rest.filter((word) => word !== '').join(' '))}`;
}

function optionLines({ flags, description, argChoices, defaultValue }: Option): readonly string[] {
  const notes = [
    ...(argChoices === undefined ? [] : [`one of ${argChoices.join(', ')}`]),
    ...(typeof defaultValue === 'string' ? [`default ${defaultValue}`] : []),
  ];
  return ['.TP', `.B ${text(flags)}`, text(description + (notes.length === 0 ? '' : ` (${notes.join('; ')})`))];
}

/** Escapes plain text for man(7), and keeps hyphens copyable. */
function text(plain: string): string {
  return plain
    .replaceAll('\\', String.raw`\e`)
    .replaceAll('-', String.raw`\-`)
    .replaceAll('…', '...')
    .replaceAll(
      /[’“”]/g,
      (mark) => ({ '’': String.raw`\(cq`, '“': String.raw`\(lq`, '”': String.raw`\(rq` })[mark] ?? '',
    )
    .replace(/^[.']/, String.raw`\&$&`);
}
