import { NAMESPACE_LABEL } from '../../../api/index.js';
import type { Named } from './project.js';
import { withoutEmpty, type StackFile } from './stack-file.js';
import { textsOf } from './values.js';

/** The facts that are needed besides the stack file to make its specs. */
export interface StackFacts {
  readonly stack: string;
  /** The contents of the files that `filesOf` lists, by path. */
  readonly contents?: ReadonlyMap<string, Uint8Array>;
  /**
   * The ids of configs, by name. They are needed only for `credential_spec`, because the leader itself resolves the
   * names in all other references.
   */
  readonly configIds?: ReadonlyMap<string, string>;
}

/** A stack file together with the functions that give its objects their names and labels in the swarm. */
export interface StackScope extends StackFacts {
  readonly file: Partial<StackFile>;
  /** The name in the swarm of the network, volume, secret or config that the stack file declares under this key. */
  nameOf(kind: Exclude<keyof StackFile, 'services'>, key: string): string;
  /** Adds the stack's namespace label to these labels. */
  labelled(labels: Named<string | undefined> | undefined): Record<string, string>;
}

/** Makes the scope for a stack file, from which it first removes empty sections. */
export function scopeOf(given: StackFile, facts: StackFacts): StackScope {
  const file = withoutEmpty(given);
  return {
    ...facts,
    file,
    nameOf: (kind, key) => file[kind]?.[key]?.name ?? `${facts.stack}_${key}`,
    labelled: (labels) => ({ ...textsOf(labels), [NAMESPACE_LABEL]: facts.stack }),
  };
}
