import { isAbsolute, resolve } from 'node:path';
import { plainName } from '../../images/model/image-names.js';
import { dockerfileInputs, WHOLE_CONTEXT } from './dockerfile.js';
import { readIgnoreList, type IgnoreList } from './ignore-list.js';
import type { Project } from './project.js';

/** How the machine that builds reads a Dockerfile and its ignore list. */
export interface BuildReader {
  /** Returns undefined if there is no such file. */
  readonly read: (path: string) => Promise<Uint8Array | undefined>;
  /** Whether it is the legacy builder, which runs every stage and knows no ignore list for one Dockerfile. */
  readonly isLegacy: boolean;
}

/** A folder of this machine that a build gets. */
export interface LocalContext {
  readonly directory: string;
  readonly list: IgnoreList;
  readonly sources: readonly string[];
}

/** The contexts of a build that are on this machine. What an unclear Dockerfile reads counts as the whole of each. */
export async function contextsOf(
  project: Project,
  name: string,
  { read, isLegacy }: BuildReader,
): Promise<readonly LocalContext[]> {
  const { build = {} } = project.services[name] ?? {};
  const { context = '', dockerfile_inline: inline, additional_contexts: named = {} } = build;
  const isLocal = isAbsolute(context);
  const path = isLocal && inline === undefined ? resolve(context, build.dockerfile ?? 'Dockerfile') : undefined;
  const text = path === undefined ? (inline ?? '') : new TextDecoder().decode(await read(path));
  const parsed = dockerfileInputs(text, build);
  const inputs = isLegacy || 'unknown' in parsed ? undefined : parsed;
  const contexts: LocalContext[] = [];
  if (isLocal) {
    const list = await readIgnoreList(context, isLegacy ? undefined : path, read);
    contexts.push({ directory: context, list, sources: inputs?.sources ?? [WHOLE_CONTEXT] });
  }
  for (const [key, directory] of Object.entries(named).filter(([, source]) => isAbsolute(source))) {
    const reads = inputs?.namedReads.filter(({ from }) => contextName(from) === contextName(key));
    const sources = reads?.map(({ source }) => source) ?? [WHOLE_CONTEXT];
    contexts.push({ directory, list: await readIgnoreList(directory, undefined, read), sources });
  }
  return contexts;
}

/** A context's name is spelled like an image's, and may end with `::PLATFORM`. */
function contextName(written: string): string {
  return plainName(written.replace(/::.*/, '').toLowerCase());
}
