import { stackOf, type Task } from '../../../src/api/index.js';
import { randomInt, type Random } from '../../../src/base/index.js';
import type { ComposeContainer, ComposeScript } from '../../../src/sim/compose.js';
import type { SimExecutor, SimScript } from '../../../src/sim/index.js';
import { DialogueTrace } from '../../dialogues/trace.test-helper.js';
import type { Running, ShellStage } from '../careless/stage.js';
import type { FaultyStage } from '../data/faults.js';
import { passUntil } from '../data/pass-until.js';
import type { Note } from '../harness/seed-run.test-helper.js';
import { copiesOn } from '../judge/copies.js';
import { Judge } from '../judge/judge.js';
import { Repository } from './repository.js';
import { ComposeSwarm, NODES } from './swarm.js';
import { Writers, type Application, type Surroundings, type Writer } from './writers.js';

const [MANAGER] = NODES;

/** Shorter than the stop of a container, and than most passes of a move. */
const ROW_PERIOD_MS = 400;

const STOP_MS = [0, 500, 3_000];

/** The time that a node needs to be back in the swarm. */
const BOOT_MS = 3_000;

/** A swarm whose containers write all the time, with the judge of their rows. */
export class WritingStage<App extends Application> implements ShellStage, FaultyStage {
  readonly swarm: ComposeSwarm;
  readonly judge: Judge;
  readonly writers: Writers;
  readonly application: App;
  readonly repository: Repository;
  /** The tasks of applications that have started, by id. */
  readonly #tasks = new Map<string, Task>();
  readonly #commands: Running[] = [];
  #trace: DialogueTrace | undefined;
  #broken: Error | undefined;
  #runs = 0;

  constructor(
    seed: number,
    readonly nodes: readonly string[],
    newApplication: (stage: Surroundings) => App,
    private readonly random: Random,
    private readonly print: Note | undefined,
  ) {
    this.swarm = new ComposeSwarm(seed, ({ clock }) => (print ? [(this.#trace = new DialogueTrace(clock))] : []));
    const copies = () => nodes.flatMap((node) => copiesOn(node, this.executorOf(node)));
    const answers = (node: string) => nodes.includes(node) && this.isOn(node) && !this.swarm.isDown(node);
    const hasLeft = (node: string) =>
      nodes.includes(node) &&
      this.swarm.cluster.view((tx) => tx.get('node', this.swarm.machine(node).nodeId)) === undefined;
    this.judge = new Judge({ copies, served: () => this.writers.served, answers, hasLeft }, ({ rule }) =>
      this.note(`# breach: ${rule}`),
    );
    this.writers = new Writers(this.swarm, this.judge, () => this.application);
    this.application = newApplication(this);
    this.repository = new Repository(this.swarm);
    this.swarm.script = (task) => this.repository.scriptOf(task) ?? this.#taskScript(task);
  }

  async start(): Promise<void> {
    this.swarm.keepsStandbys = true;
    await this.swarm.start(this.nodes);
    this.swarm.shell.judge = this.judge;
    for (const node of this.nodes) Object.assign(this.swarm.compose(node).script, this.#composeScript(node));
    // Moves from and to such a node stop the tasks for the whole copy.
    this.executorOf(NODES[2]).localVolumes.canCopyLive = randomInt(this.random, 3) > 0;
    this.#keepWriting();
  }

  stop(): void {
    for (const machine of this.swarm.cluster.machines.values()) machine.crash('machine');
  }

  /** Adds a line to the trace, after what has happened in the swarm. */
  note(line: string): void {
    if (this.print === undefined) return;
    const named = (text: string): string =>
      this.nodes.reduce((done, node) => done.replaceAll(this.swarm.machine(node).nodeId || node, node), text);
    for (const one of [...(this.#trace?.take() ?? []), line]) this.print(named(one));
  }

  swarmctl(args: readonly string[]): Running {
    const command = this.swarm.shell.swarmctl(args);
    this.#commands.push(command);
    return command;
  }

  async pass(ms: number): Promise<void> {
    await this.swarm.cluster.step(ms);
    if (this.#broken !== undefined) throw this.#broken;
    this.judge.check();
  }

  until(what: string, holds: () => Promise<boolean> | boolean, periodMs?: number): Promise<void> {
    return passUntil(this, what, holds, periodMs);
  }

  executorOf(node: string): SimExecutor {
    return this.swarm.machine(node).executor;
  }

  isOn(node: string): boolean {
    return this.swarm.machine(node).life !== undefined;
  }

  /** The services of which a task runs, without those of backups. */
  runningServices(stack: string): readonly string[] {
    return this.nodes
      .flatMap((node) => this.executorOf(node).running())
      .flatMap((id) => this.#tasks.get(id)?.serviceAnnotations ?? [])
      .flatMap((annotations) => (stackOf({ annotations }) === stack ? annotations.name : []))
      .sort();
  }

  shutDown(node: string): Promise<void> {
    return this.cutPower(node);
  }

  /** The user's commands run on the manager, and end with it. */
  async cutPower(node: string): Promise<void> {
    this.swarm.cluster.crash(this.swarm.machine(node), 'machine');
    if (node !== MANAGER) return;
    this.swarm.shell.disconnect();
    for (const command of this.#commands.splice(0)) await command.interrupt(true);
  }

  async boot(node: string): Promise<void> {
    this.swarm.cluster.start(this.swarm.machine(node));
    if (node === MANAGER) this.swarm.shell.disconnect();
    await this.pass(BOOT_MS);
  }

  changeLeader(): Promise<void> {
    return this.restartSwarmd(MANAGER);
  }

  async restartSwarmd(node: string): Promise<void> {
    if (!this.isOn(node)) return;
    this.swarm.cluster.crash(this.swarm.machine(node), 'process');
    await this.boot(node);
  }

  #keepWriting(): void {
    this.#judged(() => this.writers.writeAll());
    this.swarm.cluster.clock.setTimer(ROW_PERIOD_MS, () => this.#keepWriting());
  }

  #taskScript(task: Task): SimScript {
    const node = this.swarm.nodeOf(task);
    const { id, slot, serviceAnnotations: annotations } = task;
    const stack = stackOf({ annotations }) ?? '';
    const name = `${annotations?.name}#${++this.#runs}`;
    const onStart = (): void => {
      const writer: Writer = {
        name,
        task: { id, stack, slot },
        service: annotations?.name.slice(stack.length + 1) ?? '',
        node,
        mounts: this.swarm.mountsInContainer(task),
        isRunning: () => this.executorOf(node).container(id)?.state === 'running',
      };
      this.#tasks.set(id, task);
      this.#judged(() => this.writers.starts(writer, false));
    };
    return { shutdownMs: STOP_MS[randomInt(this.random, STOP_MS.length)] ?? 0, onStart };
  }

  #composeScript(node: string): ComposeScript {
    const writers = new Map<ComposeContainer, Writer>();
    const time = (): string => (this.swarm.cluster.clock.monotonicMs() / 1_000).toFixed(1).padStart(5);
    return {
      onStart: (container, by) => {
        if (this.swarm.isBroken(node, container.mounts)) return;
        const { startedAt } = container;
        const writer: Writer = {
          name: `${container.name}#${++this.#runs}`,
          task: undefined,
          service: container.service,
          node,
          mounts: container.mounts,
          isRunning: () => container.state === 'running' && container.startedAt === startedAt,
        };
        writers.set(container, writer);
        this.note(`${time()}s  ${writer.name} starts on ${node} (${by})`);
        this.writers.writeOutside(container);
        this.#judged(() => this.writers.starts(writer, by !== 'swarm'));
      },
      onStop: (container) => {
        const writer = writers.get(container);
        this.note(`${time()}s  ${writer?.name} stops on ${node}`);
        if (writer?.isRunning() === true) this.#judged(() => this.writers.write(writer));
      },
    };
  }

  /** The product would take an error in a container's script for its own. */
  #judged(judge: () => void): void {
    try {
      judge();
    } catch (error) {
      if (this.#broken === undefined) this.note('# a rule is broken');
      this.#broken ??= error as Error;
    }
  }
}
