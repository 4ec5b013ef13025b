import assert from 'node:assert';

import { containerOfSpec, taskState, TaskState, type Finding, type Task } from '../../../src/api/index.js';
import { NEVER, randomInt, SILENT_LOGGER, type Random } from '../../../src/base/index.js';
import { dataRecords } from '../../../src/features/data/model/index.js';
import { FindingsWatch } from '../../../src/features/findings/manager/index.js';
import type { SimExecutor, SimScript } from '../../../src/sim/index.js';
import { by } from '../../../src/store/index.js';
import { DialogueTrace } from '../../dialogues/trace.test-helper.js';
import { MISTYPED_IMAGE, serviceNameOf, volumesOf, type Project } from '../careless/project.js';
import type { Answer, Outcome, Running, Stage } from '../careless/stage.js';
import type { Note } from '../harness/seed-run.test-helper.js';
import { ServiceWorld } from '../harness/service-world.js';
import { copiesOn } from '../judge/copies.js';
import { Judge } from '../judge/judge.js';
import { request, runDocker, simulatedTools } from './docker.js';
import { passUntil } from './pass-until.js';
import { DataRules, NODES } from './rules.js';
import { Shell } from './shell.js';

/** Shorter than any pass of a move. */
const ROW_PERIOD_MS = 70;

const STOP_MS = [0, 500, 3_000];

/** The components of a leader and three real agents. */
export class SimStage implements Stage {
  readonly nodes = NODES;
  readonly world: ServiceWorld;
  readonly judge: Judge;
  readonly rules: DataRules;
  /** The Compose files, by path. */
  readonly #files = new Map<string, object>();
  readonly #shell: Shell;
  readonly #trace: DialogueTrace | undefined;
  #broken: Error | undefined;

  constructor(
    private readonly random: Random,
    private readonly print: Note | undefined,
  ) {
    this.world = new ServiceWorld(print === undefined ? [] : [{ event: (event) => this.#trace?.event(event) }]);
    this.#trace = print && new DialogueTrace(this.world.clock);
    const copies = () => NODES.flatMap((node) => copiesOn(node, this.executorOf(node)));
    this.judge = new Judge({ copies, served: () => this.rules.served() }, ({ rule }) => this.note(`# breach: ${rule}`));
    this.rules = new DataRules(this.world, this.judge);
    this.#shell = new Shell(this.world, random, simulatedTools(this.#files, NODES[0]));
    this.#shell.judge = this.judge;
    this.world.script = (task) => this.#script(task);
  }

  get written(): readonly string[] {
    return this.rules.written;
  }

  async start(): Promise<void> {
    await this.world.start();
    for (const node of NODES) await this.world.addNode(node, {}, {});
    for (const node of NODES) this.world.host(node).executor.announceContainers();
    // Moves from and to such a node stop the tasks for the whole copy.
    this.world.host(NODES[2]).executor.localVolumes.canCopyLive = randomInt(this.random, 3) > 0;
    await this.pass(1_000);
  }

  /** Adds a line to the trace, after what has happened in the swarm. */
  note(line: string): void {
    for (const one of [...(this.#trace?.take() ?? []), line]) this.print?.(one);
  }

  async save(file: object): Promise<string> {
    const path = `/shop/compose${this.#files.size}.yaml`;
    this.#files.set(path, file);
    return path;
  }

  swarmctl(args: readonly string[]): Running {
    if (args[0] === 'task' && args[1] === 'remove') {
      const named = this.world.store
        .view((tx) => tx.find('task', by.all()))
        .filter(({ serviceAnnotations, slot }) => args.includes(`${serviceAnnotations?.name}.${slot}`));
      for (const { id } of named) this.world.tasks.deletedByHand.add(id);
    }
    const command = this.#shell.swarmctl(args);
    if (args[1] === 'move' || args.includes('--move-data')) this.#writeDuring(command);
    return command;
  }

  async docker(args: readonly string[], input?: string): Promise<Outcome> {
    const { code, err } = await this.world.wait(runDocker(this.#shell.api, args, input));
    return { code, text: err };
  }

  request(method: string, path: string, body?: object): Promise<Answer> {
    return this.world.wait(request(this.#shell.api, method, path, body));
  }

  findings(): Promise<readonly Finding[]> {
    const { store, clock } = this.world;
    return this.world.wait(new FindingsWatch({ store, clock, log: SILENT_LOGGER }).list(NEVER));
  }

  async pass(ms: number): Promise<void> {
    await this.world.pass(ms);
    if (this.#broken !== undefined) throw this.#broken;
    this.judge.check();
  }

  until(what: string, holds: () => Promise<boolean> | boolean, periodMs?: number): Promise<void> {
    return passUntil(this, what, holds, periodMs);
  }

  executorOf(node: string): SimExecutor {
    return this.world.host(node).executor;
  }

  homeOf(volume: string): string {
    return this.rules.nodeOf(volume) ?? NODES[0];
  }

  /** The engine stops its containers, and the agent may still report that. */
  async shutDown(node: string): Promise<void> {
    const { executor } = this.world.host(node);
    for (const id of executor.running()) executor.stopFromOutside(id);
    executor.stopEngine('ended');
    await this.pass(randomInt(this.random, 2_000));
    await this.cutPower(node);
    this.world.host(node).executor.startEngine();
  }

  cutPower(node: string): Promise<void> {
    return this.world.loseNode(node);
  }

  async boot(node: string): Promise<void> {
    this.world.startNode(node);
    await this.pass(1_000);
  }

  async changeLeader(meanwhile?: () => Promise<unknown>): Promise<void> {
    this.#shell.disconnect();
    await this.world.stepDown();
    await meanwhile?.();
    this.world.lead();
    this.#shell.disconnect();
  }

  async wipe(node: string, volume: string, isMadeAnew: boolean): Promise<void> {
    const { executor } = this.world.host(node);
    const { localVolumes } = executor;
    const users = () => [...localVolumes.users].filter(([, { volumes }]) => volumes.includes(volume));
    await this.until(`the tasks of ${volume} to stop`, () => users().every(([, { isRunning }]) => !isRunning()));
    await this.pass(5_000);
    for (const [name] of users()) executor.lose(name);
    this.rules.removes(node, volume);
    localVolumes.volumes.delete(volume);
    if (isMadeAnew) await this.world.wait(localVolumes.create(volume, {}, NEVER));
  }

  deleted(volume: string): void {
    this.rules.deleted(volume);
  }

  async watchServer(): Promise<() => Promise<void>> {
    const before = this.rules.servers();
    return async () => assert.deepEqual(this.rules.servers(), before, 'a wrong image has stopped the server');
  }

  async isAtRest(project: Project): Promise<boolean> {
    const [tasks, records] = this.world.store.view((tx) => [tx.find('task', by.all()), dataRecords(tx)] as const);
    const running = NODES.flatMap((node) => this.world.host(node).executor.running());
    const names = tasks
      .filter((task) => running.includes(task.id) && taskState(task) === TaskState.RUNNING)
      .flatMap(({ desiredState, serviceAnnotations }) =>
        desiredState === TaskState.RUNNING ? (serviceAnnotations?.name ?? '') : [],
      );
    const wanted = [serviceNameOf(project), ...['dump', 'kv', 'kv'].map((name) => `${project.stack}_${name}`)];
    this.rules.noteSoleServer();
    return (
      running.length === wanted.length &&
      names.sort().join() === wanted.join() &&
      this.written.at(-1) === volumesOf(project)[0] &&
      records.every(
        ({ movingTo, arriving, unsettledNodeIds }) => !movingTo && !arriving && unsettledNodeIds.length === 0,
      )
    );
  }

  async checkRows(project: Project): Promise<void> {
    const servers = this.rules.servers();
    await this.pass(6_000);
    assert(await this.isAtRest(project), 'all ran after the last correction, but not for long');
    assert.deepEqual(this.rules.servers(), servers, 'the server was replaced after all had come to rest');
    this.rules.atRest();
    this.judge.endRound();
    this.judge.check();
  }

  #writeDuring(move: Running): void {
    this.rules.writeRows();
    if (!move.isOver) this.world.clock.setTimer(ROW_PERIOD_MS, () => this.#writeDuring(move));
  }

  #script(task: Task): SimScript {
    const container = containerOfSpec(task.spec);
    const [program] = container?.args ?? [];
    const fails = program === 'false' || container?.mounts.some(({ readonly }) => readonly) === true;
    const starts = this.rules.judgeOf(task);
    return {
      startMs: 500,
      shutdownMs: STOP_MS[randomInt(this.random, STOP_MS.length)] ?? 0,
      ...(container?.image === MISTYPED_IMAGE && { prepareError: 'No such image' }),
      ...(program === 'postgress' && { startError: 'executable file not found' }),
      ...(fails && { runMs: 300, exitCode: 1 }),
      unhealthy: container?.healthcheck?.test.includes('false') === true,
      onStart: () => {
        try {
          starts();
        } catch (error) {
          this.#broken ??= error as Error;
        }
      },
    };
  }
}
