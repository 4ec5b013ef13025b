import { createHash } from 'node:crypto';

import { errorText } from '../../base/index.js';
import { itemsOf, namesOf, type Changes, type FoundItem, type Item, type ItemOf } from '../../overlay/index.js';
import { NativeSockets } from './native-sockets.js';
import { encodedRules } from './nftables.js';
import { runTool, type Namespace } from './tools.js';

/** The contents of an nftables table. An existing chain or map keeps its definition, so a changed one needs a new name. */
export interface Rules {
  /** Maps and other named objects. Maps keep their entries. */
  readonly objects?: readonly string[];
  readonly chains: readonly Chain[];
}

interface Chain {
  readonly name: string;
  /** With type and priority. */
  readonly hook: string;
  readonly rules: readonly string[];
}

export function chain(name: string, hook: string, rules: readonly string[]): Chain {
  return { name, hook, rules };
}

/** Input for nft that creates or replaces a table atomically. Each rule gets the digest as its comment. */
export function tableText(table: string, { objects = [], chains }: Rules, digest: string): string {
  const texts = chains.flatMap(({ name, hook, rules }) => [
    `chain ${name} { type ${hook}; policy accept;`,
    ...rules.map((rule) => `${rule} comment "${digest}"`),
    '}',
  ]);
  return [`table ${table} {}`, `flush table ${table}`, `table ${table} {`, ...objects, ...texts, '}\n'].join('\n');
}

/**
 * An nftables table that stands for one item. nft prints rules in other words than it was given, so they are recognised
 * by their digest and their number.
 */
export class Table<Kind extends Item['kind']> {
  #written: { readonly item: Item; readonly digest: string; readonly count: number } | undefined;

  constructor(
    protected readonly kind: Kind,
    /** Family and name. */
    private readonly table: string,
    private readonly rulesOf: (item: ItemOf<Kind>) => Rules,
  ) {}

  /** A table that cannot be read counts as damaged, so that the other items of its place are still kept. */
  async read(namespace: Namespace): Promise<readonly FoundItem[]> {
    const unknown = { kind: this.kind, name: '', isUnknown: true } as const;
    try {
      const rules = await this.#list(namespace);
      if (rules === undefined) return [];
      const written = this.#written;
      const isWhole = written && rules.filter((rule) => rule.includes(written.digest)).length === written.count;
      return [isWhole ? written.item : unknown];
    } catch (error) {
      return errorText(error).includes('No such file') ? [] : [unknown];
    }
  }

  /** Applies the change of its kind, if there is one. */
  async apply(namespace: Namespace, { put, remove }: Changes): Promise<void> {
    const [item] = itemsOf(put, this.kind);
    if (item !== undefined) {
      const rules = this.rulesOf(item);
      const digest = createHash('sha256').update(JSON.stringify(rules)).digest('hex').slice(0, 8);
      await runTool(namespace, ['nft', '-f', '-'], tableText(this.table, rules, digest));
      this.#written = { item, digest, count: rules.chains.reduce((sum, one) => sum + one.rules.length, 0) };
    } else if (namesOf(remove, this.kind).length > 0) {
      await runTool(namespace, ['nft', '-f', '-'], `table ${this.table} {}\ndelete table ${this.table}\n`);
    }
  }

  /** The rules, each with its comment. Without Koffi, they are among the lines that nft prints. */
  async #list(namespace: Namespace): Promise<readonly (Buffer | string)[] | undefined> {
    const native = NativeSockets.shared();
    if (native !== undefined) return encodedRules(native, namespace, this.table);
    return (await runTool(namespace, ['nft', '--terse', `list table ${this.table}`])).split('\n');
  }
}

/** A table that most places never have. It is read only while it may exist. */
export class RareTable<Kind extends Item['kind']> extends Table<Kind> {
  #mayExist = true;

  override async read(namespace: Namespace): Promise<readonly FoundItem[]> {
    const found = this.#mayExist ? await super.read(namespace) : [];
    this.#mayExist = found.length > 0;
    return found;
  }

  override apply(namespace: Namespace, changes: Changes): Promise<void> {
    this.#mayExist ||= namesOf(changes.put, this.kind).length > 0;
    return super.apply(namespace, changes);
  }
}
