import type { Named } from './project.js';

/**
 * The images and files that a build reads besides its Dockerfile. The lists may have too many entries, but never too
 * few.
 */
export interface DockerfileInputs {
  /** The images and named contexts that `FROM` and `--from` refer to. */
  readonly images: readonly BaseImage[];
  /** The patterns of the files that the build reads from its context. `.` stands for the whole context. */
  readonly sources: readonly string[];
  /** What the build reads of each stage, image or named context. A named context may replace any of them. */
  readonly namedReads: readonly NamedRead[];
  /** The image on which the target stage is built, directly or through earlier stages. Undefined for `scratch`. */
  readonly finalBase: BaseImage | undefined;
}

/** Why the inputs of a build cannot be known. */
export interface UnknownInputs {
  /** Follows the word "because". */
  readonly unknown: string;
}

/** An image or a named context that a Dockerfile refers to. */
export interface BaseImage {
  readonly name: string;
  /** The value of `FROM --platform`. */
  readonly platform?: string | undefined;
}

interface Instruction {
  /** The instruction's first word in upper case, such as `COPY`. */
  readonly keyword: string;
  /** The instruction's flags without their dashes, each as `name=value` or `name`. */
  readonly flags: readonly string[];
  readonly text: string;
}

interface Stage {
  /** The name after `AS`, in lower case. Empty if the stage has no name. */
  readonly name: string;
  readonly from: Instruction;
  readonly steps: Instruction[];
}

/** The pattern of the files that are read from a stage, an image or a named context. */
interface NamedRead {
  readonly from: string;
  readonly source: string;
}

/** What one instruction reads: from the context, or `from` a stage, an image or a named context. */
type Read = { readonly from?: string; readonly sources: readonly string[] } | UnknownInputs;

/** The source pattern that stands for all files of the build context. */
export const WHOLE_CONTEXT = '.';

/**
 * Matches a directive that selects another frontend or escape character. The instructions may then mean something else,
 * so such a Dockerfile is not analysed.
 */
const OTHER_SYNTAX = /^\s*(#|\/\/)\s*(escape\s*=|syntax\s*=(?!\s*(docker\.io\/)?docker\/dockerfile[:@\s]))/im;

const HEREDOC = /(?<=\s)\d*<<-?[ \t]*(["']?)([\w.-]+)\1(?=\s|$)/g;
/** The flags at the start of an instruction's arguments. Quotes may hold spaces. */
const FLAG = /\s*--((?:"[^"]*"|'[^']*'|\S)*)/gy;
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?::-([^${}]*))?\})/g;
const NEEDS_EXPANSION = /["'\\$]/;
const REMOTE_SOURCE = /:\/\/|^[\w.-]+@[\w.-]+:/;
const REMOTE_PREFIXES = ['http://', 'https://', 'git://', 'ssh://', 'git@', 'github.com/'];

/** Matches the variables for the parts of a platform, with which a Dockerfile chooses among its stages. */
const PLATFORM_PART = /\$\{?(?:BUILD|TARGET)(?:ARCH|OS|VARIANT)\b\}?/g;

/**
 * Matches the platform variables that the builder sets itself. `FROM --platform` may use them, and they are then left
 * unexpanded.
 */
const PLATFORM_VARIABLE = /^\$\{?(BUILD|TARGET)PLATFORM\}?$/;

/**
 * Finds the images and files that the target stage reads, including those of the stages that it depends on. They cannot
 * be known if the build takes a secret, an ssh agent or a URL, or has syntax that this parser does not understand.
 * Source: the Dockerfile reference.
 */
export function dockerfileInputs(
  dockerfile: string,
  { args = {}, target }: { readonly args?: Named<string | null>; readonly target?: string },
): DockerfileInputs | UnknownInputs {
  if (OTHER_SYNTAX.test(dockerfile) || 'BUILDKIT_SYNTAX' in args)
    return { unknown: 'its Dockerfile has another syntax or escape character' };
  const instructions = instructionsIn(dockerfile);
  if (instructions === undefined)
    return { unknown: 'its Dockerfile has a << or a backslash that builders read in different ways' };
  const stages = stagesOf(instructions);
  const variables = globalArguments(instructions, args);
  const last = target ? stages.find(({ name }) => name === target.toLowerCase()) : stages.at(-1);
  if (last === undefined) return { unknown: 'its Dockerfile lacks the target stage' };
  if (variables === undefined) return { unknown: 'its Dockerfile has an unusual ARG' };

  const images: BaseImage[] = [];
  const sources: string[] = [];
  const namedReads: NamedRead[] = [];
  // Stages that are added to this set during the loop below are visited by that loop too.
  const needed = new Set([last]);
  // This follows the chain of `FROM` from the target stage, until it reaches the image on which the result is built.
  let finalAncestor = last;
  let finalBase: BaseImage | undefined;
  for (const stage of needed) {
    if (stage.name !== '') namedReads.push({ from: stage.name, source: WHOLE_CONTEXT });
    const parents = parentsOf(stage, stages, variables);
    for (const parent of parents) needed.add(parent);
    if (parents.length === 0) {
      const base = baseOf(stage.from, variables);
      if (base === undefined) return { unknown: 'a FROM has a variable whose value only the builder knows' };
      if (base.name !== 'scratch') images.push(base);
      namedReads.push({ from: base.name, source: WHOLE_CONTEXT });
      if (base.name !== 'scratch' && stage === finalAncestor) finalBase = base;
    } else if (parents.length === 1 && stage === finalAncestor) finalAncestor = parents[0] ?? stage;

    for (const read of stage.steps.flatMap((step) => readsOf(step))) {
      if ('unknown' in read) return read;
      const { from } = read;
      const patterns = read.sources.map((source) => (NEEDS_EXPANSION.test(source) ? WHOLE_CONTEXT : source));
      if (from === undefined) {
        sources.push(...patterns);
        continue;
      }
      if (from === '' || NEEDS_EXPANSION.test(from)) return { unknown: 'a --from has a variable' };
      const other = /^\d+$/.test(from) ? stages[Number(from)] : stageNamed(from, stages);
      if (other !== undefined) needed.add(other);
      else images.push({ name: from });
      namedReads.push(...patterns.map((source) => ({ from, source })));
    }
  }
  return { images, sources, namedReads, finalBase };
}

/**
 * Splits a Dockerfile into instructions. It joins continued lines, and leaves out comments and the bodies of
 * here-documents. Returns undefined if the syntax is ambiguous.
 */
function instructionsIn(dockerfile: string): readonly Instruction[] | undefined {
  const lines = dockerfile.replace(/^\uFEFF/, '').split(/\r?\n/);
  const instructions: Instruction[] = [];
  let joined = '';
  for (let line = lines.shift(); line !== undefined; line = lines.shift()) {
    if (/^\s*(#|$)/.test(line)) continue;
    // Versions of BuildKit disagree on whether two backslashes continue a line, so the parser gives up.
    if (/\\\\[ \t]*$/.test(line)) return undefined;
    const content = line.replace(/\\[ \t]*$/, '');
    joined += content;
    if (content !== line) continue;
    if (!skipHeredocs(joined, lines)) return undefined;
    instructions.push(parseInstruction(joined));
    joined = '';
  }
  return joined === '' ? instructions : undefined;
}

/**
 * Removes the bodies of the instruction's here-documents from the start of `lines`. Returns false if a `<<` in the
 * instruction may not start a here-document.
 */
function skipHeredocs(instruction: string, lines: string[]): boolean {
  const terminators = [...instruction.matchAll(HEREDOC)].map((match) => match[2]);
  const operators = instruction.match(/(?<!<)<<(?!<)/g) ?? [];
  if (terminators.length !== operators.length) return false;
  for (const terminator of terminators) {
    const end = lines.findIndex((line) => line.trim() === terminator);
    const body = lines.splice(0, end + 1);
    if (end < 0 || body.some((line) => /^(FROM|COPY|ADD|RUN)\s/.test(line))) return false;
  }
  return true;
}

function parseInstruction(line: string): Instruction {
  const [, keyword = '', rest = ''] = /^\s*(\S*)(.*)$/s.exec(line) ?? [];
  const flags = [...rest.matchAll(FLAG)].map(([, flag = '']) => flag.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'));
  return { keyword: keyword.toUpperCase(), flags, text: rest.replaceAll(FLAG, '').trim() };
}

function stagesOf(instructions: readonly Instruction[]): readonly Stage[] {
  const stages: Stage[] = [];
  for (const instruction of instructions) {
    if (instruction.keyword === 'FROM') {
      const name = instruction.text.split(/\s+/)[2] ?? '';
      stages.push({ name: name.toLowerCase(), from: instruction, steps: [] });
    } else {
      stages.at(-1)?.steps.push(instruction);
    }
  }
  return stages;
}

function stageNamed(wanted: string, stages: readonly Stage[]): Stage | undefined {
  return stages.findLast(({ name }) => name === wanted.toLowerCase());
}

/**
 * The earlier stage on which a stage is built. If the platform chooses it, as in `FROM build-$TARGETARCH`, each stage
 * that it may choose. Empty if the stage is built on an image.
 */
function parentsOf(
  stage: Stage,
  stages: readonly Stage[],
  variables: ReadonlyMap<string, string | undefined>,
): readonly Stage[] {
  const earlier = stages.slice(0, stages.indexOf(stage));
  const written = stage.from.text.split(/\s+/)[0] ?? '';
  const name = expanded(written, variables);
  if (name !== undefined) return earlier.filter((one) => name !== '' && one === stageNamed(name, earlier));
  const parts = written.split(PLATFORM_PART).map((part) => expanded(part, variables));
  if (!parts.every((part) => part !== undefined && /^[\w.-]*$/.test(part))) return [];
  const pattern = new RegExp(`^${parts.join('\\w*').replaceAll('.', '\\.')}$`, 'i');
  return earlier.filter((one) => one.name !== '' && pattern.test(one.name));
}

/** The values of the `ARG`s before the first stage. Only these variables can be used in `FROM`. */
function globalArguments(
  instructions: readonly Instruction[],
  given: Named<string | null>,
): ReadonlyMap<string, string | undefined> | undefined {
  const variables = new Map<string, string | undefined>();
  for (const { keyword, text } of instructions) {
    if (keyword !== 'ARG') break;
    for (const word of text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []) {
      const [, name, written] = /^(\w+)(?:=(.*))?$/.exec(word) ?? [];
      if (name === undefined) return undefined;
      const unquoted = written?.replace(/^"(.*)"$|^'([^$]*)'$/, '$1$2');
      const byDefault = unquoted === undefined ? undefined : expanded(unquoted, variables);
      variables.set(name, given[name] ?? byDefault);
    }
  }
  return variables;
}

/**
 * Replaces `$A`, `${A}` and `${A:-default}` in the text. Returns undefined if a variable has no known value, or if the
 * text has quotes, escapes or other forms of variables.
 */
function expanded(text: string, variables: ReadonlyMap<string, string | undefined>): string | undefined {
  const result = text.replaceAll(VARIABLE, (whole, plain?: string, braced?: string, fallback?: string) => {
    const value = variables.get(plain ?? braced ?? '');
    return value === '' ? (fallback ?? '') : (value ?? whole);
  });
  return NEEDS_EXPANSION.test(result) ? undefined : result;
}

function baseOf(from: Instruction, variables: ReadonlyMap<string, string | undefined>): BaseImage | undefined {
  const name = expanded(from.text.split(/\s+/)[0] ?? '', variables);
  if (!name) return undefined;
  const written = valueOf('platform', from.flags);
  if (written === undefined) return { name };
  const platform = expanded(written, variables) ?? PLATFORM_VARIABLE.exec(written)?.[0];
  return platform === undefined ? undefined : { name, platform };
}

function readsOf({ keyword, flags, text }: Instruction): readonly Read[] {
  if (keyword === 'ONBUILD') return [{ unknown: 'its Dockerfile has ONBUILD' }];
  if (keyword !== 'RUN' && keyword !== 'COPY' && keyword !== 'ADD') return [];
  if (flags.some((flag) => /["'\\]/.test(flag)))
    return [{ unknown: `a flag of ${keyword} has an escape or nested quotes` }];
  if (keyword === 'RUN') return flags.flatMap((flag) => (flag.startsWith('mount=') ? mountReads(flag) : []));

  const from = valueOf('from', flags);
  const paths = pathsIn(text);
  const sources = paths?.slice(0, -1) ?? [text];
  if (from !== undefined) return [{ from, sources }];
  const mayDownload =
    keyword === 'ADD' &&
    (paths === undefined ? REMOTE_SOURCE.test(text) || text.includes('$') : sources.some(mayBeRemote));
  if (mayDownload && valueOf('checksum', flags) === undefined)
    return [{ unknown: 'an ADD may download, and has no --checksum' }];
  return [{ sources }];
}

/** A variable may stand for a URL, unless the text before it begins none. */
function mayBeRemote(source: string): boolean {
  if (REMOTE_SOURCE.test(source)) return true;
  if (!source.includes('$')) return false;
  const [start = ''] = source.split(NEEDS_EXPANSION);
  return REMOTE_PREFIXES.some((prefix) => prefix.startsWith(start) || start.startsWith(prefix));
}

function mountReads(flag: string): readonly Read[] {
  const fields = flag.slice('mount='.length).split(',');
  const type = valueOf('type', fields) ?? 'bind';
  const from = valueOf('from', fields);
  if (!['bind', 'cache', 'tmpfs'].includes(type)) return [{ unknown: `a RUN has a mount of the type ${type}` }];
  const sources = [valueOf('source', fields) ?? valueOf('src', fields) ?? WHOLE_CONTEXT];
  if (from !== undefined) return [{ from, sources }];
  return type === 'bind' ? [{ sources }] : [];
}

/** Splits the arguments of `COPY` or `ADD` into paths. Undefined if quotes or escapes make the split uncertain. */
function pathsIn(text: string): readonly string[] | undefined {
  const isPlainJson = /^\[\s*"[^"\\]*"(\s*,\s*"[^"\\]*")*\s*\]$/.test(text);
  if (isPlainJson) return text.match(/"[^"]*"/g)?.map((quoted) => quoted.slice(1, -1));
  return /["'\\]/.test(text) ? undefined : text.split(/\s+/);
}

function valueOf(name: string, fields: readonly string[]): string | undefined {
  return fields.findLast((field) => field.toLowerCase().startsWith(`${name}=`))?.slice(name.length + 1);
}
