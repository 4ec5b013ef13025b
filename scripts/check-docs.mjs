// Checks the documentation: all relative links, anchors and named files must exist, and so must all commands and flags
// of our programs that appear in code, and all pages that the sources name. The list of labels, variables and flags
// must be complete and up to date; --write generates it first. The page of the findings must have the codes that the
// sources have, and the page of the formats their stored kinds. Pages must use the standard terms, and the manual must
// stay within its size.
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { dirname, join, relative } from 'node:path/posix';
import { fileURLToPath } from 'node:url';

import { transformSync } from 'rolldown/utils';

import { commandsPage, labelProblems, referencePage, unlistedIn } from './reference.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const PAGES = ['*.md', '{bench,docs,examples,src,testdata}/**/*.md'];
const GENERATED = { 'docs/reference/settings.md': referencePage, 'docs/reference/commands.md': commandsPage };
const SOURCES = ['src/**/*.{ts,tsx}', 'bin/*'];
const NAMERS = ['{bench,examples,proto,scripts,src,test}/**/*.{ts,tsx,mjs,sh,proto,yml,yaml}', 'bin/*', 'Dockerfile'];
/** What follows their first operand is the command of another program. */
const ENDS_WITH_COMMAND = ['swarmctl task exec', 'swarmctl stack exec', 'swarmctl stack run'];
const UPGRADING = 'docs/operate/upgrade.md';
/** Its figures name the release that was measured. */
const PERFORMANCE = 'docs/internals/performance.md';
const INDEX = 'docs/README.md';
const FINDINGS = 'docs/reference/findings.md';
const FORMATS = 'docs/internals/formats.md';
/** The pages for users. The generated ones among them do not count. */
const MANUAL = 'docs/{start,deploy,operate,reference}/*.md';
const MANUAL_WORDS_MAX = 66_000;
/** A constant whose name ends in KIND holds the name of a kind of resource, by itself or as the field `name`. */
const STORED_KIND = /KIND = (?:\{\s*name: )?'(com\.swarmkit\.[\w.-]+)'/g;
const WITH_FINDINGS = /^src\/(features\/|dashboard\/(health|stand-in)|cli\/swarmctl\/nouns\/doctor)/;
const PAGE = /(?<![\w/.-])(?:docs|bench)\/[\w/-]+\.md(?:#[\w-]+)?/g;
/** Neither a part of an address, nor the tag of an image. */
const RELEASE = /(?<![\d.:])0\.\d+\.\d+(?!\.?\d)|(?<=\b(?:[Ss]ince|[Rr]eleases?) )0\.\d+/g;
const RELEASE_IN_SOURCE = /(?<![\w.:])0\.[1-9]\d*\.0(?!\.?\d)|(?<=\b[Rr]eleases? )0\.\d+/g;
const FILE = /(?<![\w/.$@-])(?:bench|bin|docs|examples|proto|scripts|src|test|testdata)\/[\w/.*{},-]*/g;
/** Phrases that nobody searches for, each with what to write instead. */
const BANNED_PHRASES = [
  [/\bmend(?:s|ed|ing)?\b/gi, '"fix"'],
  [/(?<!-)\broom\b/gi, '"free space" or "capacity"'],
  [/\bwish(?:es)?\b/gi, '"request"'],
  [/\b(?:patience|time-outs?)\b/gi, '"timeout"'],
  [/\b(?:the|its|their|your) present\b/gi, '"current"'],
  [/\bat first\b/gi, '"by default" or "initially"'],
  [/\bfor good\b/gi, '"permanently"'],
  [/(?<!-)\banew\b/gi, '"again"'],
  [/\bstays? dark\b/gi, '"serves nothing"'],
];

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const isWriting = process.argv.includes('--write');
  const known = { programs: await commandTrees(), scripts: JSON.parse(read('package.json')).scripts };
  const generated = Object.entries(GENERATED).map(([page, write]) => [page, write(known.programs)]);
  if (isWriting) for (const [page, text] of generated) writeFileSync(`${root}${page}`, text);
  const sources = globSync(SOURCES, { cwd: root }).filter((file) => !/\.(test|gen)/.test(file));
  const namers = globSync(NAMERS, { cwd: root }).filter((file) => !file.includes('.test.'));
  const writtenPages = globSync(MANUAL, { cwd: root }).filter((page) => !(page in GENERATED));
  const problems = [
    ...globSync(PAGES, { cwd: root }).flatMap((page) => problemsOf(page, read(page), known)),
    ...missingFrom(read(INDEX), globSync('docs/*/*.md', { cwd: root })),
    ...sources.flatMap((file) => unlistedIn(file, read(file))),
    ...labelProblems([...(await import('../src/features/labels/model/list.ts')).LABELS.keys()]),
    ...findingProblems(read(FINDINGS), sources.filter((file) => WITH_FINDINGS.test(file)).map(read)),
    ...kindProblems(read(FORMATS), sources.map(read)),
    ...sizeProblems(writtenPages.map(read)),
    ...[...sources, ...globSync('proto/swarmkit/**/*.proto', { cwd: root })].flatMap((file) =>
      oldReleasesIn(file, read(file)),
    ),
    ...namers.flatMap((file) => deadEndsIn(file, read(file))),
    ...generated
      .filter(([page, text]) => read(page) !== text)
      .map(([page]) => `${page}: out of date: run "npm run docs:write"`),
  ];
  for (const problem of problems) process.stderr.write(`${problem}\n`);
  process.exitCode = problems.length === 0 ? 0 : 1;
}

/**
 * Finds the problems of a page, each as one line of text.
 * @param known `programs`: our command trees; `scripts`: the scripts in package.json, by name.
 */
export function problemsOf(page, text, known) {
  const blocks = [...text.matchAll(/^( *)```(\w*)\n([\s\S]*?)^\1```/gm)];
  const prose = text.replace(/^( *)```[\s\S]*?^\1```/gm, '');
  const spans = [...prose.matchAll(/`([^`\n]+)`/g)].map(([, span]) => span.replaceAll('\\|', '|'));
  const links = [...prose.replace(/`[^`\n]+`/g, '').matchAll(/\]\(([^()\s]+)\)/g)].map(([, link]) => link);
  const lines = blocks.flatMap(([, , language, code]) => shellLines(language, code));
  const problems = [
    ...links.filter((link) => !leadsSomewhere(page, link)).map((link) => `the link ${link} leads nowhere`),
    ...filesIn([...spans, ...blocks.map(([, , , code]) => code)])
      .filter((file) => !exists(file))
      .map((file) => `there is no ${file}`),
    ...strayReleases(page, text),
    // The tests of earlier releases compare the defaults in the help word for word.
    ...bannedPhrases(prose.replace(/`[^`\n]+`|\(default: [^)\n]+\)/g, '')),
    ...blocks.flatMap(([, , , code]) => problemsOfCompose(code)),
    ...spans.flatMap((span) => strangeFlags(span, known.programs)),
    ...[...spans, ...lines].flatMap((line) => commandsIn(line).flatMap((words) => problemsOfCommand(words, known))),
  ];
  return [...new Set(problems)].map((problem) => `${page}: ${problem}`);
}

/**
 * Finds the messages and comments of a source file that name a page or a heading which is not there. A heading is
 * written as an anchor, or in double quotes in the same line as its page.
 */
export function deadEndsIn(file, text) {
  const links = text.split('\n').flatMap((line) => {
    const headings = [...line.matchAll(/"([A-Z][a-z][^"]*)"/g)].map(([, heading]) => anchorOf(heading));
    return (line.match(PAGE) ?? []).flatMap((page) =>
      headings.length === 0 || page.includes('#') ? page : headings.map((heading) => `${page}#${heading}`),
    );
  });
  return links.filter((link) => !leadsSomewhere('.', link)).map((link) => `${file}: there is no ${link}`);
}

/** Only the migrations know what older releases have stored, and only the refusal knows the oldest one that works. */
export function oldReleasesIn(file, text) {
  if (file.startsWith('src/migrations/') || file === 'src/specs/oldest-release.ts') return [];
  const remedy = 'say what is true today, or move it to src/migrations';
  return (text.match(RELEASE_IN_SOURCE) ?? []).map((release) => `${file}: it names the release ${release}: ${remedy}`);
}

export function missingFrom(index, pages) {
  const missing = pages.filter((page) => !index.includes(`](${relative('docs', page)})`));
  return missing.map((page) => `${INDEX}: add a link to ${page}`);
}

/**
 * Compares the codes of findings on their page with those in the sources. A source gives a code as `code: 'name'`, or as
 * a choice between such texts. A code that it compares with `===` or `!==` must be given somewhere.
 */
export function findingProblems(page, sources) {
  const all = (text, pattern) => [...text.matchAll(pattern)].map(([, found]) => found);
  const source = sources.join('\n');
  const given = new Set(all(source, /\bcode: ([^,\n]+)/g).flatMap((value) => all(value, /(?<!== )'([a-z-]+)'/g)));
  const compared = all(source, /\bcode [!=]== '([a-z-]+)'/g);
  const tabled = all(page, /^(\|.*(?:\n\|.*)*)/gm).flatMap((table) => {
    const [head, ...rows] = table.split('\n').map((row) => row.split('|'));
    return rows.flatMap((cells) => all(cells[head.indexOf(' code ')] ?? '', /`([a-z-]+)`/g));
  });
  return [
    ...[...given].filter((code) => !page.includes(`\`${code}\``)).map((code) => `describe the code ${code}`),
    ...[...tabled, ...compared].filter((code) => !given.has(code)).map((code) => `no finding has the code ${code}`),
  ].map((problem) => `${FINDINGS}: ${problem}`);
}

/** Compares the table of stored kinds with those that the sources declare. */
export function kindProblems(page, sources) {
  const declared = new Set([...sources.join('\n').matchAll(STORED_KIND)].map(([, kind]) => kind));
  const [table = ''] = page.match(/^\| kind \| one for each \|.*(?:\n\|.*)*/m) ?? [];
  const tabled = [...table.matchAll(/^\| `([^`]+)`/gm)].map(([, kind]) => kind);
  return [
    ...[...declared].filter((kind) => !tabled.includes(kind)).map((kind) => `describe the stored kind ${kind}`),
    ...tabled.filter((kind) => !declared.has(kind)).map((kind) => `no source declares the kind ${kind}`),
  ].map((problem) => `${FORMATS}: ${problem}`);
}

/** Counts words as `wc -w` does. */
export function sizeProblems(pages) {
  const words = pages.join('\n').match(/\S+/g)?.length ?? 0;
  if (words <= MANUAL_WORDS_MAX) return [];
  const remedy = "remove what a user cannot act on, or move it to its feature's README";
  return [`${INDEX}: the manual has ${words} words, and may have ${MANUAL_WORDS_MAX}: ${remedy}`];
}

/** The manual describes today's product. Release numbers belong to the steps of an upgrade. */
function strayReleases(page, text) {
  const isManual = page === 'README.md' || page.startsWith('docs/');
  const releases = isManual && page !== UPGRADING && page !== PERFORMANCE ? (text.match(RELEASE) ?? []) : [];
  return releases.map((release) => `"${release}" belongs in ${UPGRADING}: describe what is true today`);
}

function bannedPhrases(prose) {
  return BANNED_PHRASES.flatMap(([pattern, term]) =>
    (prose.match(pattern) ?? []).map((phrase) => `write ${term} instead of "${phrase}"`),
  );
}

function problemsOfCompose(code) {
  const isStackFile = !code.includes('compose.yaml') && /^ *services:$/m.test(code);
  const isRefused = isStackFile && !/^ *version: "3\.\d"$/m.test(code);
  return isRefused ? ['a Compose file lacks version: "3.8", which the docker CLI 20.10 needs'] : [];
}

function leadsSomewhere(page, link) {
  if (/^[a-z]+:/.test(link)) return true;
  const [path, anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path);
  return existsSync(`${root}${target}`) && (anchor === undefined || anchorsOf(read(target)).has(anchor));
}

/** The anchors that GitHub creates from the headings. */
function anchorsOf(text) {
  const anchors = new Set();
  for (const [, heading] of text.replace(/^( *)```[\s\S]*?^\1```/gm, '').matchAll(/^#+ +(.+)$/gm)) {
    const anchor = anchorOf(heading);
    let unique = anchor;
    for (let count = 1; anchors.has(unique); count++) unique = `${anchor}-${count}`;
    anchors.add(unique);
  }
  return anchors;
}

function anchorOf(heading) {
  return heading
    .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}

function filesIn(codes) {
  return codes.flatMap((code) => [...code.matchAll(FILE)].map(([file]) => file));
}

/** Words in capitals are placeholders for any name. */
function exists(file) {
  const pattern = file.replace(/(?<=\/)[A-Z]+(?=\/|$)/g, '*');
  return globSync(pattern, { cwd: root }).length > 0;
}

/** The lines that a reader would type. In a `console` block, these are the lines with a prompt. */
function shellLines(language, code) {
  if (!['sh', 'console'].includes(language)) return [];
  const lines = code.replace(/\\\n/g, ' ').split('\n');
  return language === 'sh' ? lines : lines.filter((line) => /^\s*\$ /.test(line));
}

/** Splits a line into commands, each as a list of words. */
function commandsIn(line) {
  const words = line.replace(/(^|\s)#.*$/, '').match(/"[^"]*"|'[^']*'|[|;()]|&&|[^\s|;()"']+/g) ?? [];
  const commands = [[]];
  for (const word of words) {
    if (/^(?:[|;()]|&&)$/.test(word)) commands.push([]);
    else if (commands.at(-1).length > 0 || !/^(?:\$|sudo|\w+=.*)$/.test(word)) commands.at(-1).push(word);
  }
  return commands.filter((command) => command.length > 0);
}

function problemsOfCommand([name, ...words], { programs, scripts }) {
  if (name === 'npm' && words[0] === 'run') {
    const script = words.slice(1).find((word) => !word.startsWith('-'));
    return script === undefined || script in scripts ? [] : [`there is no "npm run ${script}"`];
  }
  const program = programs.find(({ names }) => names.includes(name));
  return program === undefined ? [] : problemsOfCall(program, words);
}

function problemsOfCall(program, words) {
  const problems = [];
  const path = [program];
  for (let at = 0; at < words.length; at++) {
    const word = words[at];
    // In `swarmd setup`, flags of swarmd follow after `--`.
    if (word === '--') return [...problems, ...problemsOfCall(program, words.slice(at + 1))];
    const called = path.map(({ names }) => names[0]).join(' ');
    if (/^--?[a-z]/.test(word)) {
      const [flag] = word.split('=');
      const option = path.flatMap(({ options }) => options).find(({ long, short }) => [long, short].includes(flag));
      if (option === undefined && !flag.endsWith('…')) problems.push(`"${called}" has no flag ${flag}`);
      const takesNext = option?.required === true && !word.includes('=') && !words[at + 1]?.startsWith('-');
      if (takesNext) at++;
      continue;
    }
    if (ENDS_WITH_COMMAND.includes(called)) break;
    const { commands } = path.at(-1);
    if (commands.length === 0 || !/^[a-z][a-z-]*$/.test(word)) continue;
    if (word === 'help') break;
    const command = commands.find(({ names }) => names.includes(word));
    if (command === undefined) return [...problems, `"${called}" has no command ${word}`];
    path.push(command);
  }
  return problems;
}

/**
 * Checks a flag that stands alone. It must be one of ours, because other programs' flags are shown with their program.
 */
function strangeFlags(span, programs) {
  if (!/^--?[a-z]/.test(span)) return [];
  const flags = new Set(
    programs.flatMap(allCommands).flatMap(({ options }) => options.flatMap(({ long, short }) => [long, short])),
  );
  const named = [...span.matchAll(/(?<![\w-])--[a-z][a-z-]*(?![\w…-])/g)].map(([flag]) => flag);
  return named.filter((flag) => !flags.has(flag)).map((flag) => `none of our programs has a flag ${flag}`);
}

function allCommands(command) {
  return [command, ...command.commands.flatMap(allCommands)];
}

/** The command trees of our programs. Read from the sources, because a build may be out of date. */
async function commandTrees() {
  registerHooks({
    resolve: (name, context, next) =>
      next(context.parentURL?.includes('/src/') ? name.replace(/^(\.\.?\/.*)\.js$/, '$1.ts') : name, context),
    // Node.js only strips types, and the sources also have enums and parameter properties.
    load: (url, context, next) => {
      if (!url.endsWith('.ts')) return next(url, context);
      const path = fileURLToPath(url);
      const { code, errors } = transformSync(path, readFileSync(path, 'utf8'), { tsconfig: false });
      if (errors.length > 0) throw errors[0];
      return { format: 'module', source: code, shortCircuit: true };
    },
  });
  // That module would take an argument for the directory to write to.
  process.argv.length = 2;
  const { pages } = await import('../src/cli/man-pages.ts');
  return pages.map(({ tree }) => tree);
}

function read(path) {
  return readFileSync(`${root}${path}`, 'utf8');
}
