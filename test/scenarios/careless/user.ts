import assert from 'node:assert';

import { NAMESPACE_LABEL } from '../../../src/api/index.js';
import { randomInt, type Random } from '../../../src/base/index.js';
import { LeftVolumes } from './left-volumes.js';
import { composeFile, isProduction, serviceNameOf, volumesOf, type Project } from './project.js';
import { remediesIn, remediesOf, type Remedy } from './remedies.js';
import type { Answer, Outcome, Running, ShownService, Stage } from './stage.js';
import { commandIn, keysIn } from './tables.js';

/** How long the user waits for a command that may never end, and for the deployment that corrects all. */
const WAIT_LIMIT = '8s';
const CORRECTION_WAIT_LIMIT = '4m';

/** Remedies that the user follows in a row, if each is refused with another. */
const REMEDIES_MAX = 2;

export type Way = 'swarmctl' | 'docker';

export interface Move {
  /** Completes "the user …". */
  readonly name: string;
  /** The commands, routes and keys that it uses. The user checks that it does. */
  readonly covers: readonly string[];
  /** `first`: it needs a swarm that is well. `alone`: it is also corrected before the next move. */
  readonly turn?: 'first' | 'alone';
  /** The simulator has no engine, and leaves it out. */
  readonly needsEngine?: boolean;
  make(user: CarelessUser): Promise<unknown>;
}

export interface Habits {
  /** How long a mistake stands before the next step: at least long enough for a task to start. */
  readonly lingerMs: readonly number[];
  /** What may happen while a long command runs, besides Ctrl-C. */
  readonly troubles: readonly Move[];
  readonly note: ((line: string) => void) | undefined;
}

/** Makes moves, follows printed remedies, and remembers what is left to correct. */
export class CarelessUser {
  readonly seen = { remedies: 0, leftVolumes: 0 };
  readonly #left: LeftVolumes;
  readonly #down = new Set<string>();
  /** By what they correct. */
  readonly #corrections = new Map<string, () => Promise<unknown>>();
  /** The commands, routes and keys of this round. */
  readonly #used = new Set<string>();
  #mustRedeploy = false;
  /** In this round the user has removed production, so a way back may lead there again. */
  #hasRemovedProduction = false;
  #numbers = 0;

  /** @param project the file as the user means it. Mistakes are made in copies. */
  constructor(
    readonly stage: Stage,
    public project: Project,
    public random: Random,
    readonly habits: Habits,
  ) {
    this.#left = new LeftVolumes(stage);
  }

  get service(): string {
    return serviceNameOf(this.project);
  }

  get volume(): string {
    return volumesOf(this.project)[0];
  }

  get home(): string {
    return this.stage.homeOf(this.volume);
  }

  /** Whether the services are as the file says. */
  get isAsWritten(): boolean {
    return !this.#mustRedeploy;
  }

  /** Deploys the project for the first time. */
  async begin(): Promise<void> {
    this.redeployLater();
    await this.settle();
  }

  /** Makes the moves in rounds. After each round it corrects them, and all must be well. */
  async live(moves: readonly Move[]): Promise<void> {
    let first: Move | undefined;
    for (const [at, move] of moves.entries()) {
      first ??= move;
      await this.make(move);
      const next = moves[at + 1];
      if (next !== undefined && next.turn === undefined && move.turn !== 'alone' && randomInt(this.random, 3) > 0)
        continue;
      await this.settle();
      const unused = first.covers.filter((one) => !this.#used.has(one));
      assert(unused.length === 0, `the move "${first.name}" has not used ${unused.join(', ')}`);
      this.#used.clear();
      first = undefined;
    }
  }

  async make(move: Move): Promise<void> {
    this.habits.note?.(`# the user ${move.name}`);
    await move.make(this);
  }

  /** Ends a round. After the last correction, the swarm gets no further command until all runs. */
  async settle(): Promise<void> {
    const { stage } = this;
    this.habits.note?.('# the user corrects');
    for (const node of this.#down) await this.boot(node);
    await this.#left.mustBeTold();
    if (this.pick([true, false])) await this.followFindings();
    for (const correction of this.#corrections.values()) await correction();
    this.#corrections.clear();
    if (this.#mustRedeploy) await this.#redeploy();
    const isUpdated = ({ UpdateStatus }: ShownService): boolean =>
      !/^updating|started$/.test(UpdateStatus?.State ?? '');
    await stage.until(
      'all to run after the last correction',
      async () => (await this.services()).every(isUpdated) && stage.isAtRest(this.project),
    );
    await stage.judge(this.project);
    await this.#left.mustBeTold();
    for (const volume of this.#left.volumes) {
      this.seen.leftVolumes++;
      const suffix = volume.slice('pg'.length);
      await this.run(`data forget ${volumesOf({ ...this.project, volumeSuffix: suffix }).join(' ')}`);
      this.#left.forget(volume);
    }
  }

  /** The correction is worded when it is made, because names may have changed by then. */
  correctLater(what: string, correction: () => Promise<unknown>): void {
    this.#corrections.set(what, correction);
  }

  /** The last correction will remove what is not in the file, and deploy it. */
  redeployLater(): void {
    this.#mustRedeploy = true;
  }

  /** Starts a command of swarmctl as a script would: it agrees to all, and does not wait forever. */
  start(line: string): Running {
    const [args, command] = [line.trim().split(/ +/), commandIn(line.split(' '))];
    const lacks = (flag: string): boolean => command?.flags.includes(flag) === true && !args.includes(flag);
    const waits = lacks('--timeout') && !args.includes('--detach') && (args.includes('--wait') || !lacks('--wait'));
    args.splice(2, 0, ...(lacks('--yes') ? ['--yes'] : []), ...(waits ? ['--timeout', WAIT_LIMIT] : []));
    this.#used.add(command?.name ?? '');
    this.habits.note?.(`> swarmctl ${args.join(' ')}`);
    return this.stage.swarmctl(args);
  }

  async end(running: Running): Promise<Outcome> {
    const outcome = this.#noted(await running.end());
    this.#left.hear(outcome.text);
    return outcome;
  }

  async run(line: string): Promise<Outcome> {
    const outcome = await this.end(this.start(line));
    if (line.startsWith('data forget ')) this.#forgot(line, outcome);
    return outcome;
  }

  async succeed(line: string): Promise<void> {
    const { code, text } = await this.run(line);
    assert(code === 0, `swarmctl ${line}: exit code ${code}\n${text}`);
  }

  /** Runs a command. If it is refused, the user may do what the refusal says. */
  async attempt(line: string, remediesLeft = REMEDIES_MAX): Promise<void> {
    const { code, text } = await this.run(line);
    const remedy = code === 0 || remediesLeft === 0 ? undefined : this.pick([...remediesIn(text), undefined]);
    if (remedy === undefined || remedy.kind === 'edit') return;
    await this.follow(remedy);
    if (remedy.kind === 'flag') await this.attempt(`${line} ${remedy.flag}`, remediesLeft - 1);
  }

  async docker(line: string, input?: string): Promise<Outcome> {
    this.habits.note?.(`> docker ${line}`);
    return this.#noted(await this.stage.docker(line.trim().split(/ +/), input));
  }

  /** @param route as in the table of routes. `name` stands for its parameter. */
  async request(
    route: string,
    { name = '', query = '', body, node }: { name?: string; query?: string; body?: object; node?: string } = {},
  ): Promise<Answer> {
    const [method = '', pattern = ''] = route.split(' ');
    const path = pattern.replace(/:\w+|\*/, name) + (query && `?${query}`);
    const answer = await this.stage.request(method, path, body, node);
    this.#used.add(route);
    if (method !== 'GET') this.habits.note?.(`> ${method} ${path}: ${answer.status} ${answer.text.trim()}`);
    return answer;
  }

  async services(): Promise<readonly ShownService[]> {
    return JSON.parse((await this.request('GET /services')).text) as readonly ShownService[];
  }

  /** Saves a project, and returns the command that deploys it. */
  async deployment(project: Project): Promise<string> {
    const file = composeFile(project);
    this.#hasRemovedProduction ||= !(await this.#names()).some(isProduction);
    for (const key of keysIn(file)) this.#used.add(key);
    this.habits.note?.(`> edits ${JSON.stringify(project)}`);
    return `stack deploy ${project.stack} --file ${await this.stage.save(file)}`;
  }

  /** Deploys a project. If that fails, the user does what the command says, and repeats it. */
  async deploy(project: Project, way: Way, flags = '', remediesLeft = REMEDIES_MAX): Promise<void> {
    const line = await this.deployment(project);
    const { code, text } = await (way === 'docker'
      ? this.#deployWithDocker(line, flags)
      : this.run(`${line} ${flags}`));
    const remedy = code === 0 || remediesLeft === 0 ? undefined : this.pick(remediesIn(text));
    if (remedy === undefined || this.pick([true, false, false, false])) return;
    await this.follow(remedy);
    const edited = remedy.kind === 'edit' ? { ...project, edits: { ...project.edits, ...remedy.edits } } : project;
    await this.deploy(edited, way, remedy.kind === 'flag' ? `${flags} ${remedy.flag}` : flags, remediesLeft - 1);
  }

  /** Runs one of the commands that the findings offer. */
  async followFindings(): Promise<void> {
    const findings = await this.stage.findings();
    for (const { code, what, action } of findings) this.habits.note?.(`${code}: ${what}; do: ${action}`);
    const commands = findings.flatMap(remediesOf);
    if (commands.length > 0) await this.follow(this.pick(commands));
  }

  /** No remedy may remove production. */
  async follow(remedy: Remedy): Promise<void> {
    // That advice is for data that the user does not need.
    if ('args' in remedy && remedy.args.join(' ') === `data forget ${this.volume}`) return;
    this.seen.remedies++;
    this.redeployLater();
    if (!('args' in remedy)) return;
    const [line, before] = [remedy.args.join(' '), await this.#names()];
    await (remedy.kind === 'docker' ? this.docker(line) : this.run(line));
    const isKept =
      this.#hasRemovedProduction || !before.includes(this.service) || (await this.#names()).some(isProduction);
    assert(isKept, `the remedy "${remedy.kind} ${line}" has removed production`);
    await this.linger();
  }

  /** Lets what the user has done take effect. */
  linger(): Promise<void> {
    return this.stage.pass(this.pick(this.habits.lingerMs));
  }

  async powerOff(node: string, isClean: boolean): Promise<void> {
    if (this.#down.has(node)) return;
    this.#down.add(node);
    this.habits.note?.(`> ${node} ${isClean ? 'shuts down' : 'loses its power'}`);
    await (isClean ? this.stage.shutDown(node) : this.stage.cutPower(node));
  }

  async boot(node: string): Promise<void> {
    if (!this.#down.delete(node)) return;
    this.habits.note?.(`> ${node} boots`);
    await this.stage.boot(node);
  }

  /** A number that no name has had. */
  newNumber(): number {
    return ++this.#numbers;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.random, Math.max(1, choices.length))] as T;
  }

  async #deployWithDocker(line: string, flags: string): Promise<Outcome> {
    const { code, text } = await this.start(`${line} --print`).end();
    if (code !== 0) return this.#noted({ code, text });
    const file = /^\{$[^]*^\}$/m.exec(text)?.[0];
    return this.docker(`stack deploy --detach --resolve-image never ${flags} -c - ${line.split(' ')[2]}`, file);
  }

  async #redeploy(): Promise<void> {
    const stackOf = ({ Spec }: ShownService): string | undefined => Spec.Labels?.[NAMESPACE_LABEL];
    const services = await this.services();
    // No update changes the mode of a service.
    for (const { Spec } of services) if (Spec.Mode.Global !== undefined) await this.run(`service rm ${Spec.Name}`);
    const strays = services.filter((service) => stackOf(service) !== this.project.stack);
    const removal = (one: ShownService): string =>
      stackOf(one) ? `stack rm ${stackOf(one)}` : `service rm ${one.Spec.Name}`;
    for (const line of new Set(strays.map(removal))) await this.run(line);
    await this.succeed(`${await this.deployment(this.project)} --prune --take-over --timeout ${CORRECTION_WAIT_LIMIT}`);
    this.#mustRedeploy = false;
    this.#hasRemovedProduction = false;
  }

  async #names(): Promise<readonly string[]> {
    return (await this.services()).map(({ Spec }) => Spec.Name);
  }

  #forgot(line: string, { text }: Outcome): void {
    for (const volume of line.split(' ').filter((word) => text.split('\n').includes(word))) {
      this.stage.givesUp(volume);
      this.#left.forget(volume);
    }
  }

  #noted(outcome: Outcome): Outcome {
    for (const line of outcome.text.split('\n')) if (line !== '') this.habits.note?.(`  ${line}`);
    return outcome;
  }
}
