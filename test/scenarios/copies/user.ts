import assert from 'node:assert';

import { nameOf, stackOf, TaskState, type DataLoss } from '../../../src/api/index.js';
import type { Random } from '../../../src/base/index.js';
import { isDeclared } from '../../../src/specs/job-kinds.js';
import { by } from '../../../src/store/index.js';
import { ShellUser, type Habits } from '../careless/shell-user.js';
import type { Outcome, Running } from '../careless/stage.js';
import { placeOf } from '../judge/copies.js';
import { lacking, rowsIn, rowsText } from '../judge/rows.js';
import { printed, PROJECT, SERVER_DIRECTORY } from '../takeovers/project.js';
import type { WritingStage } from '../takeovers/stage.js';
import { NODES } from '../takeovers/swarm.js';
import type { ShapedApplication } from './application.js';
import { composeView, FOLDER, servicesOf, stackFile, takesBackupLabel, type Edits } from './project.js';
import { isGroup, type Shape } from './shapes.js';
import type { Situation } from './situations.js';

/** The remedies that the user follows for one command. */
const REMEDIES_MAX = 2;

/** Longer than a task takes to stop, and the next one to start after its restart delay. */
const REST_MS = 10_000;
const REST_STEP_MS = 500;

/** The last lines of `data restore`. */
export const RESTORED = /^(\S+) (?:is (?:restored )?on|(has its earlier files))/gm;

/** The last lines of a restore, a move or an assignment. */
const PLACED = /^(\S+) (?:is (?:restored )?on|has its earlier files again on) (\w+)/gm;

/** Where Compose runs the project. */
export interface Home {
  readonly node: string;
  readonly project: string;
  readonly directory: string;
}

/** A command that has ended. */
export interface Printed extends Outcome {
  readonly losses: readonly DataLoss[];
}

/** What the user has done about a refusal. A flag is added when the command is repeated. */
export interface Followed {
  readonly text: string;
  readonly flag?: string;
}

interface CopiesHabits extends Habits<CopiesUser> {
  followRefusal(user: CopiesUser, refusal: Outcome): Promise<Followed | undefined>;
}

/** What the user knows and does between the actions. */
export class CopiesUser extends ShellUser<WritingStage<ShapedApplication>, CopiesUser> {
  readonly seen = { remedies: 0, refusals: 0 };
  stack = PROJECT;
  side: 'stack' | 'compose' = 'stack';
  /** Whether Compose has had the project. The way back removes the swarm's records, also those of old copies. */
  hasUsedCompose = false;
  edits: Edits;
  /** Whether the manager is paused, and gets no tasks. */
  sparesManager = false;
  /** The node that is missing, and the last one that has joined again. */
  missing: { readonly name: string; readonly state: 'down' | 'removed' } | undefined;
  rejoined: string | undefined;
  /** The volumes of the last restore. */
  restored: readonly string[] | undefined;
  /** By volume: the files that its last restore has replaced, or its last undo. */
  readonly replaced = new Map<string, readonly string[]>();
  /** The commands of the last action that has run any. */
  printed: Printed[] = [];
  protected override readonly waitLimit = '20s';
  /** By the last mount of a volume: the node to which a command has taken it, while no task has mounted it there. */
  readonly #laterNodes = new WeakMap<object, string>();

  /** @param directory the folder on the manager from which the user deploys. */
  constructor(
    stage: WritingStage<ShapedApplication>,
    readonly shape: Shape,
    public home: Home,
    readonly directory: string,
    random: Random,
    override readonly habits: CopiesHabits,
  ) {
    super(stage, random, habits);
    this.edits = { replicas: shape.kind === 'slots' ? this.pick([2, 3]) : 1 };
  }

  get situation(): Situation {
    return { side: this.side, node: this.missing?.state ?? 'up', isRestored: this.restored !== undefined };
  }

  /** Those that the stack's tasks have mounted. */
  get volumes(): readonly string[] {
    const names = [...this.stage.application.places.values()].map(({ name }) => name);
    return names.length > 0 ? [...new Set(names)].sort() : [`${PROJECT}_data`];
  }

  get nodesUp(): readonly string[] {
    return this.stage.nodes.filter((node) => node !== this.missing?.name);
  }

  /** The wanted replicas of the stack's services, by name. */
  get replicas(): ReadonlyMap<string, number> {
    const services = this.stage.swarm.cluster.view((tx) => tx.find('service', by.all()));
    const own = services.filter((service) => isDeclared(service) && stackOf(service.spec) === this.stack);
    const names = servicesOf(this.shape).map((name) => `${this.stack}_${name}`);
    return new Map(
      own.flatMap((service) => {
        const mode = service.spec?.mode;
        const isOwn = mode?.case === 'replicated' && names.includes(nameOf(service));
        return isOwn ? [[nameOf(service), Number(mode.value.replicas)] as const] : [];
      }),
    );
  }

  /** Another node than the volume's, if there is one. A node that has joined again counts as another. */
  otherNode(volume: string): string {
    const home = [...this.stage.application.places.values()].find(({ name }) => name === volume)?.node;
    const active = this.nodesUp.filter((node) => node !== NODES[0] || !this.sparesManager);
    return this.pick(active.filter((node) => node !== home || node === this.rejoined)) ?? this.pick(active);
  }

  /** Whether the wanted containers run, and no others. */
  get isAtRest(): boolean {
    const { running } = this.stage.writers;
    if (this.side === 'compose') return running.length === servicesOf(this.shape).length;
    const isWanted = (id = ''): boolean =>
      this.stage.swarm.cluster.view((tx) => tx.get('task', id))?.desiredState === TaskState.RUNNING;
    const counts = [...this.replicas.values()];
    const wanted = counts.reduce((sum, count) => sum + count, 0);
    return counts.length > 0 && running.length === wanted && running.every(({ task }) => isWanted(task?.id));
  }

  override async end(running: Running): Promise<Outcome> {
    const outcome = await super.end(running);
    this.printed.push({ ...outcome, losses: running.losses ?? [] });
    for (const [, volume, node = ''] of outcome.text.matchAll(PLACED))
      for (const place of this.stage.application.places.values())
        if (place.name === volume) this.#laterNodes.set(place, node);
    this.stage.judge.checkNothingLost();
    return outcome;
  }

  /** Whoever has suggested an undo, it must bring back what the restore has replaced. */
  override async run(line: string): Promise<Outcome> {
    if (!line.startsWith('data restore')) return super.run(line);
    const { application, swarm } = this.stage;
    const places = [...application.places.values()].map((place) => ({
      name: place.name,
      node: this.#laterNodes.get(place) ?? place.node,
    }));
    const before = new Map(places.map(({ name, node }) => [name, [...(swarm.files(node, name) ?? [])]]));
    const outcome = await super.run(line);
    if (outcome.text.includes('gave up waiting')) this.replaced.clear();
    // The user does not leave a restore to wait for its switch.
    if (outcome.text.includes('the restore continues') && this.missing === undefined)
      await super.run(`${line.replace(/ --(undo|to \S+|allow-empty)/g, '')} --cancel`);
    for (const [, volume = '', undone] of outcome.text.matchAll(RESTORED)) {
      if (undone !== undefined && (await this.rest())) this.checkServed(volume, this.replaced.get(volume) ?? [], line);
      this.replaced.set(volume, before.get(volume) ?? []);
    }
    return outcome;
  }

  /** The server that has this volume now must have the rows of these files. */
  checkServed(volume: string, files: readonly string[], command: string): void {
    // A group keeps the rows of its primary, whatever another member gets back.
    if (isGroup(this.shape) || !this.isAtRest) return;
    const servers = this.stage.writers.served.filter(({ name }) => name === volume);
    const missing = servers.map((server) => lacking(rowsIn(files), rowsIn(server.files)));
    const [first] = missing;
    if (first !== undefined && missing.every(({ size }) => size > 0))
      this.stage.judge.breaks('remedy', `after "${command}", ${volume} still lacks ${rowsText(first)}`);
  }

  /** Waits a while for the last command to have its effect. Returns whether all runs. */
  async rest(): Promise<boolean> {
    const { stage } = this;
    let waitedMs = 0;
    do await stage.pass(REST_STEP_MS);
    while (!this.isAtRest && (waitedMs += REST_STEP_MS) < REST_MS);
    if (this.isAtRest) stage.judge.checkWarnings();
    return this.isAtRest;
  }

  /** Runs a command. If it fails, the user does what it says, and repeats it. */
  async attempt(lineOf: () => string): Promise<Outcome> {
    let flags = '';
    let outcome = await this.run(lineOf());
    for (let count = 0; outcome.code !== 0 && count < REMEDIES_MAX; count++) {
      this.seen.refusals++;
      const places = this.#servedPlaces();
      const followed = await this.habits.followRefusal(this, outcome);
      if (followed === undefined) break;
      flags += ` ${followed.flag ?? ''}`;
      const refusal = outcome;
      outcome = await this.run(lineOf() + flags);
      const isAsBefore = outcome.text === refusal.text && this.#servedPlaces() === places;
      if (isAsBefore && this.missing === undefined)
        this.stage.judge.breaks('remedy', `"${followed.text}" changes nothing: ${outcome.text}`);
    }
    return outcome;
  }

  deploy(flags = '--prune --replace-running'): Promise<Outcome> {
    return this.attempt(() => {
      this.habits.note?.(`> edits ${JSON.stringify(this.edits)}`);
      const checkout = { file: stackFile(this.shape, this.edits), tracked: [`${FOLDER}/logo.png`] };
      return `stack deploy ${this.stack} --file ${this.stage.swarm.checkOut(checkout, this.directory)} ${flags}`;
    });
  }

  /** Deploys a stack that has no services, and makes its first backup. */
  async create(flags?: string): Promise<Outcome> {
    const { hasBackups } = this.shape;
    const secret = `${this.stack}-restic`;
    const secrets = this.stage.swarm.cluster.view((tx) => tx.find('secret', by.all()));
    if (hasBackups && !secrets.map(nameOf).includes(secret)) await this.succeed(`secret create ${secret} --file /keys`);
    const outcome = await this.deploy(flags);
    if (hasBackups && outcome.code === 0 && this.stage.repository.ids.length === 0) await this.backUp();
    return outcome;
  }

  async backUp(): Promise<void> {
    const { writers, repository, judge } = this.stage;
    const secret = `${this.stack}-restic`;
    for (const volume of takesBackupLabel(this.shape) ? [] : this.volumes)
      await this.run(`data backup ${volume} --schedule @yearly --test-schedule off --secret ${secret}`);
    const [before, count] = [writers.served, repository.volumes.length];
    const { code, text } = await this.run(`data backup --stack ${this.stack}`);
    const served = before.filter(({ writer }) => writer.isRunning());
    if (code === 0) judge.checkBackup(served, repository.volumes.slice(count), text);
  }

  /** Removes the containers of a volume and then the volume, at the engine's own socket. */
  removeVolume(node: string, name: string): void {
    const executor = this.stage.executorOf(node);
    const { users, volumes } = executor.localVolumes;
    this.habits.note?.(`> docker volume rm ${name} on ${node}`);
    const { files = [], device } = volumes.get(name) ?? {};
    if (device === undefined) this.stage.judge.destroys({ name, node, files });
    else this.stage.judge.unbinds({ name, node, files });
    for (const [id, user] of users) if (user.volumes.includes(name)) executor.lose(id);
    volumes.delete(name);
  }

  async composeUp(): Promise<void> {
    const { swarm, writers } = this.stage;
    const { node, project, directory } = this.home;
    const compose = swarm.compose(node);
    this.side = 'compose';
    this.hasUsedCompose = true;
    this.habits.note?.(`> docker compose -p ${project} up on ${node}, in ${directory}`);
    await swarm.cluster.wait(compose.up(printed(composeView(this.shape, this.edits), project, directory), directory));
    if (this.shape.kind !== 'own files') return;
    for (const container of compose.containersOf(project)) writers.writeOutside(container, 'large');
  }

  /** Reads from the end of `stack rm --to-compose` where to start Compose. */
  readHome(text: string): void {
    const [, node, directory, project] =
      /and run(?: on (\w+))?[^:]*:\s+(?:cd (\S+) && )?docker compose (?:-p (\S+))?/.exec(text) ?? assert.fail(text);
    this.home = {
      node: node ?? (this.nodesUp.includes(this.home.node) ? this.home.node : this.pick(this.nodesUp)),
      project: project ?? PROJECT,
      directory: directory ?? (node === NODES[0] ? this.directory : SERVER_DIRECTORY),
    };
  }

  #servedPlaces(): string {
    return this.stage.writers.served.map(placeOf).sort().join();
  }
}
