import assert from 'node:assert';

import type { ComposeContainer, SimMount } from '../../../src/sim/compose.js';
import { DATA_PATH } from '../careless/project.js';
import { NODES, type ComposeSwarm } from './swarm.js';

/** A node checks for other servers shortly before a task starts, and cannot see one that starts after that. */
const RACE_MS = 1_000;

/** `project`: a container of the user's Compose project. `neighbour`: one of another project with the same name. */
type Owner = 'stack' | 'preview' | 'project' | 'neighbour';

/** One run of a container. It has a file in each of its mounts, which it overwrites with ever new rows. */
export interface Writer {
  /** Differs for each run. */
  readonly name: string;
  readonly owner: Owner;
  readonly node: string;
  readonly mounts: readonly SimMount[];
  readonly isRunning: () => boolean;
}

/** The last content of a file. */
interface Row {
  readonly text: string;
  /** `habit`: Compose has written it beside the stack, to files that are not production's. */
  kind: 'production' | 'habit' | 'neighbour' | 'outside';
  /** The user has asked for its deletion. */
  mayGo: boolean;
}

/** What a mount must have: the texts of rows, by their keys. */
type State = ReadonlyMap<string, string>;

/** Judges by the files on the nodes and by what the user has asked for, and reads no record of the product. */
export class DataJudge {
  readonly seen = { rows: 0, moves: 0, restores: 0, setAside: 0 };
  /** Whether the project's containers are production. Otherwise the stack is, and they were started from habit. */
  isComposeProduction = true;
  readonly #writers = new Map<Writer, { readonly sinceMs: number }>();
  /** By writer and target. */
  readonly #rows = new Map<string, Row>();
  /** By target: what production has written, and where it has done so last. */
  readonly #current = new Map<string, Map<string, string>>();
  readonly #places = new Map<string, { readonly node: string; readonly files: readonly string[] }>();
  /** By target: the states that a restore may bring back. */
  readonly #earlier = new Map<string, State[]>();
  readonly #restorable = new Set<string>();
  readonly #leavable = new Set<string>();

  constructor(private readonly swarm: ComposeSwarm) {}

  /** @param isByUser the user may start a second server, but the swarm must not. */
  starts(writer: Writer, isByUser: boolean): void {
    if (!isByUser) this.#checkAlone(writer);
    if (writer.owner === 'stack') this.isComposeProduction = false;
    this.#writers.set(writer, { sinceMs: this.swarm.cluster.clock.monotonicMs() });
    this.write(writer);
  }

  writeAll(): void {
    for (const writer of this.#writers.keys()) {
      if (writer.isRunning()) this.write(writer);
      else this.#writers.delete(writer);
    }
  }

  write(writer: Writer): void {
    for (const { source, target } of writer.mounts) {
      const files = this.swarm.files(writer.node, source);
      assert(files !== undefined, `${source} on ${writer.node} is gone, while ${writer.name} runs on it`);
      if (writer.owner === 'preview') this.#checkPreview(writer, files);
      else this.#writeRow(writer, target, files);
    }
  }

  /** The container writes a file outside its mounts, and a line of its log. */
  writeOutside(container: ComposeContainer): void {
    const text = `outside${++this.seen.rows}`;
    container.files.push(`/srv/ledger/${text}`);
    container.log.push(`${text}-logged`);
    for (const one of [text, `${text}-logged`]) this.#rows.set(one, { text: one, kind: 'outside', mayGo: false });
  }

  /** The user has removed the container, or has agreed to lose these of its files. */
  discards({ files, log }: Pick<ComposeContainer, 'files' | 'log'>): void {
    for (const file of [...files, ...log]) this.#rows.delete(textOf(file));
  }

  /** The user has deleted the stack's data. What others have written to their own copies is not among them. */
  deletedStack(): void {
    for (const row of this.#rows.values()) row.mayGo ||= row.kind === 'production' || row.kind === 'outside';
    this.#current.clear();
  }

  /** The user has asked to delete old copies. Neither production's rows are among them, nor a neighbour's own volumes. */
  deletesOldCopies(): void {
    const current = new Set([...this.#current.values()].flatMap((state) => [...state.values()]));
    const aside = this.#present((name) => name.includes('.swarmkit-old-'));
    for (const row of this.#rows.values())
      row.mayGo ||=
        row.kind === 'habit' || (!current.has(row.text) && (row.kind === 'production' || aside.has(row.text)));
  }

  /** A backup has saved these files of the mount. */
  backsUp(target: string, files: readonly string[]): void {
    const rows = files.filter(isRow).map((text) => [keyOf(text), text] as const);
    this.#remember(target, new Map(rows));
  }

  /** Until the end of the round, the mount may go back to a snapshot, or to what a restore has replaced. */
  restores(target: string): void {
    this.#restorable.add(target);
  }

  /** A command has said that it leaves the files of the mount behind, and may do so until the end of the round. */
  leaves(target: string): void {
    this.#leavable.add(target);
  }

  endRound(): void {
    this.#leavable.clear();
    this.#restorable.clear();
  }

  /** Every row is somewhere on a node, if only in a volume that was set aside. */
  checkNothingLost(): void {
    const present = this.#present(() => true);
    for (const [key, { text, kind, mayGo }] of this.#rows) {
      if (present.has(text)) continue;
      assert(mayGo, `no node has the ${kind} row ${text} any more`);
      this.#rows.delete(key);
    }
    const aside = this.#present((name) => name.includes('.swarmkit-old-'));
    this.seen.setAside = Math.max(this.seen.setAside, aside.size);
  }

  #writeRow(writer: Writer, target: string, files: string[]): void {
    const isProduction = writer.owner === 'stack' || (writer.owner === 'project' && this.isComposeProduction);
    if (isProduction) this.#checkCurrent(writer, target, files);
    const key = `${writer.name}:${target}`;
    const text = `${key}=${++this.seen.rows}`;
    const at = files.findIndex((file) => keyOf(file) === key);
    files[at < 0 ? files.length : at] = text;
    const isInProduction = isProduction || this.#places.get(target)?.files === files;
    const kind = writer.owner === 'neighbour' ? 'neighbour' : isInProduction ? 'production' : 'habit';
    this.#rows.set(key, { text, kind, mayGo: false });
    if (isProduction) this.#current.get(target)?.set(key, text);
    else this.#current.get(target)?.delete(key);
  }

  #checkCurrent({ name, node }: Writer, target: string, files: readonly string[]): void {
    const current = this.#current.get(target) ?? new Map<string, string>();
    const lacking = (state: State): readonly string[] => [...state.values()].filter((text) => !files.includes(text));
    const [missing] = lacking(current);
    this.#current.set(target, current);
    if (missing !== undefined && this.#leavable.has(target)) current.clear();
    else if (missing !== undefined) {
      const earlier = this.#restorable.has(target) ? this.#earlier.get(target) : undefined;
      const restored = earlier?.findLast((state) => lacking(state).length === 0);
      assert(restored !== undefined, `${name} on ${node} serves ${target} without the row ${missing}`);
      this.#remember(target, current);
      this.#current.set(target, new Map(restored));
      this.seen.restores++;
    }
    if ((this.#places.get(target)?.node ?? node) !== node) this.seen.moves++;
    if (this.#places.get(target)?.files !== files) this.#takeOver(files);
    this.#places.set(target, { node, files });
  }

  /** What Compose has written from habit becomes production's with the volume that it is in. */
  #takeOver(files: readonly string[]): void {
    for (const row of this.#rows.values())
      if (row.kind === 'habit' && files.includes(row.text)) row.kind = 'production';
  }

  #checkPreview({ name }: Writer, files: readonly string[]): void {
    const foreign = files.find(isRow);
    assert(foreign === undefined, `the preview's ${name} has the row ${foreign}`);
  }

  #checkAlone(writer: Writer): void {
    const files = this.#databaseOf(writer);
    const nowMs = this.swarm.cluster.clock.monotonicMs();
    for (const [other, { sinceMs }] of this.#writers) {
      const isRace = other.owner === 'project' && nowMs - sinceMs <= RACE_MS;
      const isRival = files !== undefined && other.isRunning() && this.#databaseOf(other) === files;
      assert(!isRival || isRace, `${writer.name} starts on ${writer.node}, while ${other.name} has its database open`);
    }
  }

  #databaseOf({ node, mounts }: Writer): readonly string[] | undefined {
    const mount = mounts.find(({ target }) => target === DATA_PATH);
    return mount && this.swarm.files(node, mount.source);
  }

  #remember(target: string, state: State): void {
    this.#earlier.set(target, [...(this.#earlier.get(target) ?? []), state]);
  }

  /** The rows in the chosen volumes, directories and containers of all nodes. */
  #present(isChosen: (name: string) => boolean): ReadonlySet<string> {
    const places = NODES.flatMap((node): (readonly [string, readonly string[]])[] => {
      const { volumes, containers } = this.swarm.compose(node);
      return [
        ...volumes.directories,
        ...[...volumes.volumes].map(([name, { files }]) => [name, files] as const),
        ...[...containers.values()].map(({ name, files, log }) => [name, [...files, ...log]] as const),
      ];
    });
    return new Set(places.flatMap(([name, files]) => (isChosen(name) ? files.map(textOf) : [])));
  }
}

function isRow(file: string): boolean {
  return file.includes('=');
}

function keyOf(file: string): string {
  return file.split('=')[0] ?? '';
}

/** What was outside the mounts may lie at any path of the volume to which it was set aside. */
function textOf(file: string): string {
  return /outside\d+(-logged)?$/.exec(file)?.[0] ?? file;
}
