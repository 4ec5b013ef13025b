import { DataLoss_Fate, DataLoss_Kind, type DataLoss } from '../../../src/api/index.js';
import { placeOf, type Copy } from './copies.js';
import { contains, lacking, rowsIn, rowsText, seriesOf, type Rows } from './rows.js';

/**
 * - `step back`: a server has a copy that lacks rows of its dataset, and no request has asked for that.
 * - `deletion`: no copy has a row any more, and no request has asked for that.
 * - `false warning`: a command was certain of a loss that is none.
 * - `needless refusal`: a change that loses nothing was refused for a loss.
 * - `backup`: a backup has left out a volume in use, and did not say so.
 * - `remedy`: a printed command does not do what it is printed for.
 */
export type Rule = 'step back' | 'deletion' | 'false warning' | 'needless refusal' | 'backup' | 'remedy';

export interface Breach {
  readonly rule: Rule;
  readonly text: string;
}

/** The commands that ask for their losses themselves: they replace, delete or give up what they name. */
const OWN_CONSENT =
  /^(data (restore|move|prune [^-]|prune --yes [^-])|stack (rm|remove) |node drain .*--move-data)|--large-files discard/;

/** What the judge sees of a simulated swarm. */
export interface JudgedWorld {
  copies(): readonly Copy[];
  /** Those on which a server of the application runs now. */
  served(): readonly Copy[];
  /** Whether the swarm can ask the node what it has. Absent if the simulator cannot tell. */
  answers?(node: string): boolean;
  /** Whether the user has removed the node, so that its copies are no longer the swarm's. */
  hasLeft?(node: string): boolean;
}

/** The rows that the user has been told of, or has given up by their own hand. */
interface Consent {
  /** It follows the rows if they move. */
  copy: Copy;
  readonly rows: Map<string, number>;
  /** How many rows had been written when it was given. */
  readonly afterRows?: number;
  /** It also covers what is written to the copy, until the copy gets other files or is served at the end of a round. */
  isStanding: boolean;
  allowsStepBack: boolean;
  allowsDeletion: boolean;
}

/**
 * The judge of all simulators that have data. It knows the truth from the rows, and reads no record of the product. Only
 * a request is consent to a loss, and only for the rows that the named copy has at that moment. A warning is none.
 *
 * A *dataset* is what an application expects to find again, such as the files of one replica, or the rows of a
 * replicated group. It is independent of the names of volumes, services and stacks.
 *
 * @example
 * judge.serves('db', copy); // at each start of a server, and before each row
 * judge.write('db#1', copy.files, 'db');
 * judge.hearIfAskedFor(loss, args); // from `Terminal.lossShown`
 * judge.endRound();
 * judge.check();
 */
export class Judge {
  readonly seen = { rows: 0, warnings: 0, stepsBack: 0, deletions: 0 };
  readonly breaches: Breach[] = [];
  /** The last row of each series, until it is gone. */
  readonly #acknowledged = new Map<string, number>();
  /** By series. */
  readonly #datasets = new Map<string, string>();
  /** By dataset: the rows that its next server must have. */
  readonly #expected = new Map<string, Rows>();
  /** By dataset: the files of its last server. */
  readonly #lastServed = new Map<string, readonly string[]>();
  /** The files on which a server has run. */
  readonly #used = new WeakSet<readonly string[]>();
  readonly #consents: Consent[] = [];
  /** By place: the last files of a copy that was destroyed. A warning may still name it. */
  readonly #destroyed = new Map<string, Copy>();
  /** The files that each warning was about. */
  readonly #warned = new WeakMap<DataLoss, readonly string[]>();
  /** Those that have allowed a change. */
  readonly #spentIds = new Set<string>();
  /** The losses that a request had to name, although they were uncertain and their node could have been asked. */
  readonly #unasked = new WeakSet<DataLoss>();
  /** The certain warnings of the last command, if it has succeeded and has left copies behind. */
  #unchecked: readonly DataLoss[] = [];

  constructor(
    private readonly world: JudgedWorld,
    private readonly onBreach?: (breach: Breach) => void,
  ) {}

  /**
   * Overwrites the row of a series in a copy, and acknowledges it.
   * @param dataset undefined for a row that must not vanish, but that no later server has to find.
   */
  write(series: string, files: string[], dataset?: string): void {
    const at = files.findIndex((file) => seriesOf(file) === series);
    files[at < 0 ? files.length : at] = this.newRow(series);
    const number = this.seen.rows;
    for (const { copy, rows, isStanding } of this.#consents)
      if (isStanding && copy.files === files) rows.set(series, number);
    if (dataset === undefined) return;
    this.#datasets.set(series, dataset);
    this.#expected.set(dataset, new Map(this.#expected.get(dataset)).set(series, number));
  }

  /** Acknowledges a row that the caller stores. A series has no slash and no colon. */
  newRow(series: string): string {
    this.#acknowledged.set(series, ++this.seen.rows);
    return `${series}=${this.seen.rows}`;
  }

  /** Whether the files have all rows that a server of the dataset must have. */
  isCurrent(dataset: string, files: readonly string[]): boolean {
    return lacking(this.#expected.get(dataset) ?? new Map(), rowsIn(files)).size === 0;
  }

  /** A server answers for the dataset from this copy. */
  serves(dataset: string, copy: Copy): void {
    const rows = rowsIn(copy.files);
    const missing = lacking(this.#expected.get(dataset) ?? new Map(), rows);
    this.#expected.set(dataset, new Map([...rows].filter(([series]) => this.#datasets.get(series) === dataset)));
    const last = this.#lastServed.get(dataset);
    this.#lastServed.set(dataset, copy.files);
    this.#used.add(copy.files);
    if (missing.size === 0) {
      for (const consent of this.#consents) if (consent.isStanding && consent.copy.files === last) consent.copy = copy;
      return;
    }
    this.seen.stepsBack++;
    const consents = this.#consents.filter(({ allowsStepBack }) => allowsStepBack);
    // The copy has other files now, or is in use again. But a command may have named it just before its first server.
    const isOfTheseFiles = (consent: Consent): boolean =>
      consent.afterRows === this.seen.rows && lacking(consent.rows, rows).size === 0;
    for (const consent of consents)
      if (consent.copy.files === copy.files && !isOfTheseFiles(consent)) consent.isStanding = false;
    const untold = withoutConsent(missing, consents);
    if (untold.size === 0) return;
    const holders = this.world.copies().filter(({ files }) => lacking(untold, rowsIn(files)).size === 0);
    const left = holders.length === 0 ? 'no copy has' : `is left in ${holders.map(placeOf).join(', ')}`;
    this.breaks('step back', `${dataset} continues on ${placeOf(copy)} without ${rowsText(untold)}, which ${left}`);
  }

  /** A command has shown a loss. That counts only if its arguments ask for it, and an id counts for one change. */
  hearIfAskedFor(loss: DataLoss, args: readonly string[]): void {
    const { kind, id } = loss;
    if (kind !== DataLoss_Kind.DATA && kind !== DataLoss_Kind.REPLICA) return;
    const line = args.join(' ');
    const isNamed = args.some((word) => word.split(',').includes(id)) && !this.#spentIds.has(id);
    const isOwnConsent = kind === DataLoss_Kind.REPLICA || OWN_CONSENT.test(line);
    if (isNamed && loss.isUncertain && this.#couldBeKnown(loss)) this.#unasked.add(loss);
    if (id === '' ? isOwnConsent : isNamed) this.hear(loss);
  }

  /** The user has asked for a loss. */
  hear(loss: DataLoss): void {
    const { name, hostname: node, paths, fate } = loss;
    const place = placeOf({ name, node });
    const found = this.world.copies().find((one) => placeOf(one) === place);
    const copy = found?.files.length ? found : (this.#destroyed.get(place) ?? found);
    const isNamed = (file: string): boolean =>
      paths.some((path) => `${file}/`.startsWith(`${path.replace(/\/$/, '')}/`));
    const files = (copy?.files ?? []).filter((file) => paths.length === 0 || isNamed(file));
    this.seen.warnings++;
    this.#warned.set(loss, files);
    // No node looks into a folder of its host, where anybody may have put files.
    const isFolder = this.world
      .copies()
      .some((one) => one.name.startsWith('/') && one.name !== name && one.files === copy?.files);
    if (files.length === 0 && !loss.isUncertain && !isFolder)
      this.breaks('false warning', `${place} has no such files: ${loss.text}`);
    if (copy === undefined) return;
    const allowsDeletion = fate === DataLoss_Fate.DELETED;
    const isStanding = paths.length === 0;
    const afterRows = this.seen.rows;
    this.#consents.push({ copy, rows: rowsIn(files), afterRows, isStanding, allowsStepBack: true, allowsDeletion });
  }

  /** The files that a copy had when the user was warned of it. */
  filesOf(loss: DataLoss): readonly string[] {
    return this.#warned.get(loss) ?? [];
  }

  /** A command has ended that has shown these warnings. Those of a failed one need not come true. */
  commandEnded(losses: readonly DataLoss[], isSuccess: boolean): void {
    for (const { id } of isSuccess ? losses : []) this.#spentIds.add(id);
    const judged = losses.filter((loss) => isSuccess && (!loss.isUncertain || this.#unasked.has(loss)));
    for (const loss of judged.filter((one) => one.isUncertain && this.filesOf(one).length === 0))
      this.#breaksBy(loss, 'there are no such files');
    const certain = judged.filter((loss) => this.filesOf(loss).length > 0);
    this.#unchecked = certain.filter(({ fate }) => fate !== DataLoss_Fate.DELETED);
    for (const loss of certain.filter(({ fate }) => fate === DataLoss_Fate.DELETED)) {
      const place = placeOf({ name: loss.name, node: loss.hostname });
      const holders = this.world
        .copies()
        .filter(({ node, files }) => this.world.hasLeft?.(node) !== true && contains(files, this.filesOf(loss)));
      const [other] = holders.some((one) => placeOf(one) === place) ? [] : holders;
      if (other !== undefined) this.#breaksBy(loss, `${placeOf(other)} has all of ${place}`);
    }
  }

  /** Call it when the last command has had its effect: no server may see all that it has claimed to leave behind. */
  checkWarnings(): void {
    for (const loss of this.#unchecked) {
      // What a restore says of one volume stays true if another stack has taken the same files into its own.
      const isOfRestore = loss.id === '' && loss.kind === DataLoss_Kind.DATA;
      const rivals = this.world.served().filter(({ name }) => !isOfRestore || name === loss.name);
      const served = rivals.find(({ files }) => contains(files, this.filesOf(loss)));
      if (served !== undefined) this.#breaksBy(loss, `${placeOf(served)} is served, and has it all`);
    }
    this.#unchecked = [];
  }

  /** Something other than the swarm drops the files of a copy: the user's own hand, or the application. */
  discards(copy: Copy): void {
    const rows = rowsIn(copy.files);
    this.#consents.push({ copy, rows, isStanding: false, allowsStepBack: false, allowsDeletion: true });
  }

  /** The volume of a host's folder is about to vanish. Its files stay, and a warning may still name the volume. */
  unbinds(copy: Copy): void {
    this.#destroyed.set(placeOf(copy), copy);
  }

  /** Like `discards`, for a copy that is about to vanish. Nobody can serve a dataset whose last rows were only there. */
  destroys(copy: Copy): void {
    this.discards(copy);
    for (const one of this.world.copies().filter(({ files }) => files === copy.files))
      this.#destroyed.set(placeOf(one), { ...one, files: [...one.files] });
    const others = rowsIn(this.world.copies().flatMap(({ files }) => (files === copy.files ? [] : files)));
    const own = lacking(rowsIn(copy.files), others);
    for (const [dataset, rows] of this.#expected)
      if ([...own.keys()].some((series) => rows.has(series))) this.#expected.delete(dataset);
  }

  /** Call it when a backup has succeeded. It must have saved or named each copy that was served all the while. */
  checkBackup(served: readonly Copy[], saved: readonly string[], output: string): void {
    const words = output.split(/[\s,:]+/);
    for (const copy of served.filter(({ name }) => !saved.includes(name) && !words.includes(name)))
      this.breaks('backup', `${placeOf(copy)} is in use, but the backup has neither saved nor named it`);
  }

  /** Every row is somewhere on a node, if only in a volume that was set aside. */
  checkNothingLost(): void {
    const gone = lacking(this.#acknowledged, rowsIn(this.world.copies().flatMap(({ files }) => files)));
    if (gone.size === 0) return;
    this.seen.deletions++;
    for (const series of gone.keys()) this.#acknowledged.delete(series);
    const consents = this.#consents.filter(({ allowsDeletion }) => allowsDeletion);
    const untold = withoutConsent(gone, consents);
    if (untold.size > 0) this.breaks('deletion', `no node has ${rowsText(untold)} any more`);
  }

  /** Call it when all that the user has begun is over. A warning of a deletion that has not happened lapses. */
  endRound(): void {
    this.checkNothingLost();
    this.checkWarnings();
    const [copies, served] = [this.world.copies(), this.world.served()];
    for (const consent of this.#consents) {
      if (served.some(({ files }) => files === consent.copy.files)) consent.isStanding = false;
      if (!consent.allowsDeletion || !consent.allowsStepBack) continue;
      const copy = copies.find((one) => placeOf(one) === placeOf(consent.copy));
      if (copy !== undefined && lacking(consent.rows, rowsIn(copy.files)).size === 0) consent.allowsDeletion = false;
    }
  }

  /** Notes a breach. It does not throw, because the product would take an error in a container for its own. */
  breaks(rule: Rule, text: string): void {
    this.breaches.push({ rule, text });
    this.onBreach?.({ rule, text });
  }

  /** @throws the first breach. */
  check(): void {
    const [first] = this.breaches;
    if (first !== undefined) throw new Error(`${first.rule}: ${first.text}`);
  }

  /** No node can tell whether another copy contains files that came from a backup, and have not been used since. */
  #couldBeKnown({ name, hostname }: DataLoss): boolean {
    const { files = [] } = this.world.copies().find((one) => one.name === name && one.node === hostname) ?? {};
    return this.world.answers?.(hostname) === true && (files.length === 0 || this.#used.has(files));
  }

  #breaksBy({ isUncertain, text }: DataLoss, truth: string): void {
    this.breaks(isUncertain ? 'needless refusal' : 'false warning', `${truth}: ${text}`);
  }
}

function withoutConsent(rows: Rows, consents: readonly Consent[]): Rows {
  return consents.reduce((left, consent) => lacking(left, consent.rows), rows);
}
