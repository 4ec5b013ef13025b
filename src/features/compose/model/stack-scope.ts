import { NAMESPACE_LABEL } from '../../../api/index.js';
import type { Named } from './project.js';
import { withoutEmpty, type StackFile } from './stack-file.js';
import { textsOf } from './values.js';

/** What the specs need beside the stack file. */
export interface StackFacts {
  readonly stack: string;
  /** The contents of the files that `filesOf` lists, by path. */
  readonly contents?: ReadonlyMap<string, Uint8Array>;
  /**
   * The ids of configs, by name. The leader resolves all other references itself, but not the one in a credential spec.
   */
  readonly configIds?: ReadonlyMap<string, string>;
}

/** A stack file with the functions that resolve its names and labels. */
export interface StackScope extends StackFacts {
  readonly file: Partial<StackFile>;
  /** The name in the swarm of what the file declares under this key. */
  nameOf(kind: Exclude<keyof StackFile, 'services'>, key: string): string;
  /** Adds the stack's namespace label to these labels. */
  labelled(labels: Named<string | undefined> | undefined): Record<string, string>;
}

export function scopeOf(given: StackFile, facts: StackFacts): StackScope {
  const file = withoutEmpty(given);
  return {
    ...facts,
    file,
    nameOf: (kind, key) => file[kind]?.[key]?.name ?? `${facts.stack}_${key}`,
    labelled: (labels) => ({ ...textsOf(labels), [NAMESPACE_LABEL]: facts.stack }),
  };
}
