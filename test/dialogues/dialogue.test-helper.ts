import {
  discreteResource,
  isTerminal,
  namedResource,
  taskState,
  TaskState,
  withLabels,
  type Resources,
  type Task,
} from '../../src/api/index.js';
import { acceptingLosses } from '../../src/cli/swarmctl/losses.test-helper.js';
import { UNWRAPPED } from '../../src/cli/swarmctl/terminal.test-helper.js';
import type { Terminal } from '../../src/cli/swarmctl/terminal.js';
import { parseMilliseconds } from '../../src/cli/swarmctl/values/duration.js';
import { SIM_BACKUP_CRYPTO } from '../../src/sim/backup-crypto.js';
import { SeededRandom, SimDisk, type SimScript } from '../../src/sim/index.js';
import { by } from '../../src/store/index.js';
import { ServiceWorld } from '../scenarios/harness/service-world.js';
import { DialogueStack } from './deploy-commands.test-helper.js';
import { DialogueTrace, taskText } from './trace.test-helper.js';
import { volumeCommands } from './volume-commands.test-helper.js';

/** Default behaviour of an image: slow enough that each state is visible. */
const ORDINARY: SimScript = { startMs: 1_000, shutdownMs: 1_000 };

/** Dialogues trace each step of these commands. Their brief output is in the transcripts. */
const DETAILED = /^(deploy|stack (rollback|follow|rm|remove|stop|start|restart))\b/;

/** Commands of `swarmctl service` that wait for the service by default. */
const WAITING = /^service (create|update|scale|rollback|run) /;

/** Timeout of a command, in virtual time. */
const COMMAND_MS_MAX = 3_600_000;

/** Runs the commands of a service dialogue. Each answer has everything that happens until the command is over. */
export class ServiceDialogue {
  readonly #cluster: ServiceWorld = new ServiceWorld([{ event: (event) => this.#trace.event(event) }]);
  readonly #trace = new DialogueTrace(this.#cluster.clock);
  readonly #images = new Map<string, SimScript>();
  readonly #random = new SeededRandom(1);
  readonly #stack = new DialogueStack();
  #interruption = new AbortController();

  /** @param jumps offset of the wall clock, applied at every command and halfway through every `advance`. */
  constructor(private readonly jumps: () => number = () => 0) {}

  get world(): ServiceWorld {
    return this.#cluster;
  }

  /** Starts a cluster without nodes. */
  async start(): Promise<void> {
    this.#cluster.script = ({ spec }) =>
      this.#images.get(spec?.runtime.case === 'container' ? spec.runtime.value.image : '') ?? ORDINARY;
    await this.#cluster.start();
  }

  async stop(): Promise<void> {
    await this.#cluster.stop();
  }

  /** Runs a command and returns its output. @throws if a task breaks one of the rules for tasks. */
  async answer(text: string): Promise<string> {
    const [command = '', ...words] = text.split(/\s+/);
    this.#cluster.clock.jump(this.jumps());
    const own = this.#commands[command];
    if (own === undefined) await this.#swarmctl(text);
    else await own(words);
    await this.#cluster.pass(0);
    const lines = this.#trace.take();
    return lines.length === 0 ? 'ok\n' : lines.map((line) => `${line}\n`).join('');
  }

  readonly #commands: Readonly<Record<string, (words: readonly string[]) => Promise<void> | void>> = {
    nodes: (words) => this.#addNodes(words),
    image: ([name = '', ...words]) => void this.#images.set(name, { ...ORDINARY, ...scriptOf(words) }),
    advance: ([time = '']) => this.#advance(parseMilliseconds('advance', time)),
    fail: ([name = '', exitCode = '1']) => this.#endTask(name, Number(exitCode)),
    finish: ([name = '']) => this.#endTask(name, 0),
    stop: ([name = '']) => this.#cluster.host(this.#task(name).nodeId).executor.stopFromOutside(this.#task(name).id),
    lose: ([name = '']) => this.#cluster.loseNode(name),
    return: ([name = '']) => this.#cluster.startNode(name),
    'change-leader': async () => {
      await this.#cluster.stepDown();
      this.#cluster.lead();
    },
    stock: ([name = '', label = '']) => this.#takeLabel(name, label),
    images: () => {
      for (const [name, { spec, status }] of this.#trace.tasks) {
        if (spec?.runtime.case !== 'container' || status?.state !== TaskState.RUNNING) continue;
        this.#trace.say(`${name.padEnd(8)}  ${spec.runtime.value.image}`);
      }
    },
    ...volumeCommands(this.#cluster, this.#trace),
    file: ([stack = '']) => void (this.#stack.name = stack),
    declare: (words) => this.#stack.declare(words),
    interrupt: () => {
      this.#interruption.abort(new Error('interrupted'));
      this.#interruption = new AbortController();
    },
    tasks: () => {
      for (const [name, task] of this.#trace.tasks) this.#trace.say(`${name.padEnd(8)}  ${taskText(task)}`);
    },
  };

  /** Adds a label to a service without any checks, like a stock manager. */
  async #takeLabel(name: string, label: string): Promise<void> {
    const [key = '', value = ''] = label.split(/=(.*)/);
    await this.#cluster.store.update((tx) => {
      const service = tx.find('service', by.name(name))[0];
      if (service?.spec !== undefined) {
        tx.update('service', { ...service, spec: withLabels(service.spec, { [key]: value }) });
      }
    });
  }

  async #advance(ms: number): Promise<void> {
    await this.#cluster.pass(Math.floor(ms / 2));
    this.#cluster.clock.jump(this.jumps());
    await this.#cluster.pass(Math.ceil(ms / 2));
  }

  /** Node names and their common properties: `cpus=2 zone=a gpu=0,1 fpga=3`. */
  async #addNodes(words: readonly string[]): Promise<void> {
    const labels: Record<string, string> = {};
    const offer: { -readonly [K in keyof Resources]?: Resources[K] } = {};
    for (const word of words) {
      const [key = '', value] = word.split(/=(.*)/);
      if (value === undefined) continue;
      if (key === 'cpus') offer.nanoCpus = BigInt(value) * 1_000_000_000n;
      else if (key === 'gpu') offer.generic = value.split(',').map((unit) => namedResource('gpu', unit));
      else if (key === 'fpga') offer.generic = [discreteResource('fpga', BigInt(value))];
      else labels[key] = value;
    }
    for (const name of words.filter((word) => !word.includes('='))) await this.#cluster.addNode(name, labels, offer);
    await this.#cluster.pass(1_000);
  }

  #endTask(given: string, exitCode: number): void {
    const { id, nodeId } = this.#task(given);
    this.#cluster.host(nodeId).executor.crash(id, exitCode);
  }

  /** The task with this name. For the name of a slot: its newest task that has not ended. `#1` is its first. */
  #task(given: string): Task {
    const { tasks } = this.#trace;
    const inSlot = [...tasks].filter(([name, task]) => name.split('#')[0] === given && !isTerminal(taskState(task)));
    const task = inSlot.at(-1)?.[1] ?? tasks.get(given.replace(/#1$/, ''));
    if (task === undefined) throw new Error(`there is no task ${given}`);
    return task;
  }

  async #swarmctl(text: string): Promise<void> {
    const { clock } = this.#cluster;
    const given = WAITING.test(text) && !text.includes('--timeout') ? `${text} --detach` : text.replace(/ &$/, '');
    const args = wordsOf(given).map((word) => this.#trace.tasks.get(word.includes('#') ? word : '')?.id ?? word);
    let isOver = false;
    let said = '';
    const writeError: Terminal['writeError'] = (data) => {
      said += String(data);
      return this.#terminal.writeError(data);
    };
    const attempt = (words: readonly string[]) => {
      // The answer shows only the attempt that has named its losses.
      if (said !== '') this.#trace.take();
      return this.#stack
        .program({
          version: '',
          environment: UNWRAPPED,
          terminal: { ...this.#terminal, writeError, isInputTyped: this.typed !== undefined },
          clock,
          signal: this.#interruption.signal,
          files: {
            disk: new SimDisk(),
            random: this.#random,
            crypto: SIM_BACKUP_CRYPTO,
            cost: { log2N: 1, r: 1, p: 1 },
            absolute: (path) => path,
          },
          web: { openDashboard: () => Promise.reject(new Error('there is no browser here')) },
          openDocker: () => Promise.reject(new Error('there is no docker command here')),
          openEngine: () => {
            throw new Error('there is no engine here');
          },
          docker: () => Promise.reject(new Error('there is no docker command here')),
          dial: () => this.#cluster.channel(),
          dialContext: () => Promise.reject(new Error('there is no docker command here')),
          describeClient: async () => ({ account: 'ann@laptop', commit: '' }),
          socketProblem: async () => undefined,
        })
        .run(DETAILED.test(text) ? ['--verbose', ...words] : words);
    };
    const running = acceptingLosses(args, attempt, (code) => (code === 0 ? undefined : said)).finally(
      () => (isOver = true),
    );
    if (text.endsWith(' &')) return;
    await clock.runUntil(() => isOver, COMMAND_MS_MAX);
    await running;
  }

  /** The user's answer to every question. Undefined: there is no terminal. */
  typed: string | (() => string | Promise<string>) | undefined;

  readonly #terminal: Terminal = {
    columns: undefined,
    errorColumns: undefined,
    isInputTyped: false,
    size: undefined,
    onResize: () => ({ [Symbol.dispose]: () => undefined }),
    openInput: () => {
      throw new Error('a dialogue has no input');
    },
    write: async (data) => this.#trace.say(typeof data === 'string' ? data : new TextDecoder().decode(data)),
    writeError: async (data) => this.#trace.say(typeof data === 'string' ? data : new TextDecoder().decode(data)),
    readHidden: async () => '',
    readLine: async () => (typeof this.typed === 'function' ? this.typed() : (this.typed ?? '')),
    readInput: async () => new Uint8Array(),
    // The content of every file is its path, but for one empty file.
    readFile: async (path) => new TextEncoder().encode(path === 'empty' ? '' : path),
  };
}

/** The words of a command. Quotes keep blanks within a word, as in a shell. */
function wordsOf(text: string): readonly string[] {
  return (text.match(/(?:"[^"]*"|[^\s"])+/g) ?? []).map((word) => word.replaceAll('"', ''));
}

/** How tasks of an image behave: `pull=1m start=3s stop=10s ends=2s exit=1 unhealthy quits missing healthy=1m`. */
function scriptOf(words: readonly string[]): SimScript {
  const values = new Map(words.map((word): [string, string] => [word.split('=')[0] ?? '', word.split('=')[1] ?? '']));
  const timeOf = (key: string): number => parseMilliseconds(key, values.get(key) ?? '0s');
  return {
    ...(values.has('pull') ? { prepareMs: timeOf('pull') } : {}),
    ...(values.has('start') ? { startMs: timeOf('start') } : {}),
    ...(values.has('stop') ? { shutdownMs: timeOf('stop') } : {}),
    ...(values.has('ends') ? { runMs: timeOf('ends') } : {}),
    exitCode: Number(values.get('exit') ?? 0),
    unhealthy: values.has('unhealthy'),
    ...(values.has('healthy') ? { firstStart: { healthyMs: timeOf('healthy'), allowedMs: 15_000 } } : {}),
    endsUnhealthy: values.has('quits'),
    ...(values.has('missing') ? { prepareError: 'No such image' } : {}),
  };
}
