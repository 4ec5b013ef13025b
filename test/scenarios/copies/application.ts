import { TaskState } from '../../../src/api/index.js';
import { by } from '../../../src/store/index.js';
import { isRow, lacking, rowsIn } from '../judge/rows.js';
import type { Application, Mounted, Surroundings, Writer } from '../takeovers/writers.js';
import { MEMBERS } from './project.js';
import { isGroup, type Shape } from './shapes.js';

/** The program of a shape. It decides which dataset a container serves, and replicates the rows of a group. */
export class ShapedApplication implements Application {
  /** By service and slot: what a task has mounted last. */
  readonly places = new Map<string, Mounted>();
  /** Of a service that has one replica. */
  #dataset = 'the data';
  /** By dataset: the copy from which it was served last. */
  readonly #files = new Map<string, readonly string[]>();
  /** They still stop, while their successors run on other copies. */
  readonly #replaced = new WeakSet<Writer>();
  #states = 0;

  constructor(
    private readonly shape: Shape,
    private readonly stage: Surroundings,
  ) {}

  /** With several replicas, the volume of an image lasts only until its task ends. */
  isProduction(writer: Writer): boolean {
    return this.shape.kind !== 'image volume' || this.#isOnlyReplica(writer);
  }

  /** The user has made another application, which nothing ties to the data so far. */
  beginAnew(name: string): void {
    this.#dataset = `the data of ${name}`;
    this.places.clear();
  }

  write(mounted: Mounted): void {
    const { writer, series, files } = mounted;
    const { kind } = this.shape;
    if (isGroup(this.shape)) return this.#writeInGroup(mounted);
    if (kind === 'slots') return this.#serve(`slot ${writer.task?.slot}`, mounted);
    const hasOwnCopy = kind === 'spread' || kind === 'image volume';
    if (!hasOwnCopy || files === this.#files.get(this.#dataset) || this.#isOnlyReplica(writer))
      return this.#serve(this.#dataset, mounted);
    // The anonymous volume of a further replica ends with its container, as under Docker.
    if (kind === 'spread') this.stage.judge.write(series, files);
  }

  #serve(dataset: string, mounted: Mounted): void {
    const { judge, writers } = this.stage;
    const earlier = this.#files.get(dataset);
    if (!this.#replaced.has(mounted.writer)) {
      if (earlier !== mounted.files)
        for (const { writer } of writers.served.filter(({ files }) => files === earlier)) this.#replaced.add(writer);
      this.#files.set(dataset, mounted.files);
      this.#note(dataset, mounted);
      judge.serves(dataset, mounted);
    }
    judge.write(mounted.series, mounted.files, dataset);
  }

  #note(key: string, mounted: Mounted): void {
    if (mounted.writer.task !== undefined) this.places.set(key, mounted);
  }

  #isOnlyReplica({ task }: Writer): boolean {
    if (task === undefined) return true;
    return this.stage.swarm.cluster.view((tx) => {
      const serviceId = tx.get('task', task.id)?.serviceId ?? '';
      const mode = tx.get('service', serviceId)?.spec?.mode;
      const wanted = tx.find('task', by.service(serviceId)).filter((one) => one.desiredState <= TaskState.RUNNING);
      return mode?.case === 'replicated' && mode.value.replicas === 1n && wanted.map(({ id }) => id).join() === task.id;
    });
  }

  /** The primary acknowledges a row when all running members have it. */
  #writeInGroup(mounted: Mounted): void {
    const { judge, writers } = this.stage;
    const newest = new Map(writers.served.map((member) => [member.writer.service, member]));
    const members = [...newest.values()];
    if (newest.get(mounted.writer.service)?.writer !== mounted.writer) return;
    this.#note(mounted.writer.service, mounted);
    // No two members have the same files.
    const at = mounted.files.findIndex((file) => file.startsWith('state-'));
    mounted.files[at < 0 ? mounted.files.length : at] = `state-${++this.#states}`;
    if (this.#primaryOf(members)?.writer !== mounted.writer) return;
    judge.serves('the group', mounted);
    judge.write(mounted.series, mounted.files, 'the group');
    for (const member of members.filter(({ files }) => files !== mounted.files)) {
      const { files } = member;
      if (lacking(rowsIn(files), rowsIn(mounted.files)).size > 0) judge.discards(member);
      files.splice(0, Infinity, ...files.filter((file) => !isRow(file)), ...mounted.files.filter(isRow));
    }
  }

  /** An election needs a majority, and the last row. If all run and none has it, the user promotes the newest. */
  #primaryOf(members: readonly Mounted[]): Mounted | undefined {
    if (this.shape.kind === 'fixed primary') return members.find(({ writer }) => writer.service === MEMBERS[0]);
    if (2 * members.length <= MEMBERS.length) return undefined;
    const lastRow = ({ files }: Mounted): number => Math.max(0, ...rowsIn(files).values());
    const newestFirst = members.toSorted((a, b) => lastRow(b) - lastRow(a));
    const current = newestFirst.find(({ files }) => this.stage.judge.isCurrent('the group', files));
    return current ?? (members.length === MEMBERS.length ? newestFirst[0] : undefined);
  }
}
