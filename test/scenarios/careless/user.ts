import assert from 'node:assert';

import { NAMESPACE_LABEL } from '../../../src/api/index.js';
import { randomInt, type Random } from '../../../src/base/index.js';
import { LeftVolumes } from './left-volumes.js';
import { composeFile, isProduction, serviceNameOf, volumesOf, type Project } from './project.js';
import { remediesIn, remediesOf, type Remedy } from './remedies.js';
import { ShellUser, type Habits, type MoveOf } from './shell-user.js';
import type { Answer, Outcome, ShownService, Stage } from './stage.js';
import { keysIn } from './tables.js';

/** How long the user waits for the deployment that corrects all. */
const CORRECTION_WAIT_LIMIT = '4m';

const MOVE_END_MS = 10_000;

/** Remedies that the user follows in a row, if each is refused with another. */
const REMEDIES_MAX = 2;

export type Way = 'swarmctl' | 'docker';

export type Move = MoveOf<CarelessUser>;

/** Makes moves on a stack with a database, and follows printed remedies. */
export class CarelessUser extends ShellUser<Stage, CarelessUser> {
  readonly seen = { remedies: 0, leftVolumes: 0 };
  readonly #left: LeftVolumes;
  #mustRedeploy = false;
  /** In this round the user has removed production, so a way back may lead there again. */
  #hasRemovedProduction = false;

  /** @param project the file as the user means it. Mistakes are made in copies. */
  constructor(
    stage: Stage,
    public project: Project,
    random: Random,
    habits: Habits<CarelessUser>,
  ) {
    super(stage, random, habits);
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
      this.checkUsed(first);
      first = undefined;
    }
  }

  /** Ends a round. After the last correction, the swarm gets no further command until all runs. */
  async settle(): Promise<void> {
    const { stage } = this;
    this.habits.note?.('# the user corrects');
    await this.bootAll();
    if (this.pick([true, false])) await this.followFindings();
    await this.correct();
    if (this.#mustRedeploy) await this.#redeploy();
    const isUpdated = ({ UpdateStatus }: ShownService): boolean =>
      !/^updating|started$/.test(UpdateStatus?.State ?? '');
    await stage.until(
      'all to run after the last correction',
      async () => (await this.services()).every(isUpdated) && stage.isAtRest(this.project),
    );
    await stage.checkRows(this.project);
    for (const volume of this.#left.volumes) {
      this.seen.leftVolumes++;
      const suffix = volume.slice('pg'.length);
      await this.run(`data forget ${volumesOf({ ...this.project, volumeSuffix: suffix }).join(' ')}`);
      this.#left.forget(volume);
    }
  }

  /** The last correction will remove what is not in the file, and deploy it. */
  redeployLater(): void {
    this.#mustRedeploy = true;
  }

  override async run(line: string): Promise<Outcome> {
    const outcome = await super.run(line);
    if (line.startsWith('data forget ')) this.#forgot(line, outcome);
    return outcome;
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
    return this.noted(await this.stage.docker(line.trim().split(/ +/), input));
  }

  /** @param route as in the table of routes. `name` stands for its parameter. */
  async request(
    route: string,
    { name = '', query = '', body, node }: { name?: string; query?: string; body?: object; node?: string } = {},
  ): Promise<Answer> {
    const [method = '', pattern = ''] = route.split(' ');
    const path = pattern.replace(/:\w+|\*/, name) + (query && `?${query}`);
    const answer = await this.stage.request(method, path, body, node);
    this.used.add(route);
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
    for (const key of keysIn(file)) this.used.add(key);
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
    const line = remedy.args.join(' ');
    // Without its stack, nothing tells the swarm that a service is production.
    const wasInStack = (await this.services()).some(
      ({ Spec }) => Spec.Name === this.service && Spec.Labels?.[NAMESPACE_LABEL] === this.project.stack,
    );
    await (remedy.kind === 'docker' ? this.docker(line) : this.run(line));
    const isKept = this.#hasRemovedProduction || !wasInStack || (await this.#names()).some(isProduction);
    assert(isKept, `the remedy "${remedy.kind} ${line}" has removed production`);
    await this.linger();
  }

  async #deployWithDocker(line: string, flags: string): Promise<Outcome> {
    const { code, text } = await this.start(`${line} --print`).end();
    if (code !== 0) return this.noted({ code, text });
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
    const line = `${await this.deployment(this.project)} --prune --replace-running --timeout ${CORRECTION_WAIT_LIMIT}`;
    const { code, text } = await this.run(line);
    // An interrupted move takes a moment to end. Until then, a deployment refuses to stop tasks for its volume.
    assert(code === 0 || /is being moved[^]*nothing was changed/.test(text), `swarmctl ${line}: ${text}`);
    if (code !== 0) {
      await this.stage.pass(MOVE_END_MS);
      await this.succeed(line);
    }
    this.#mustRedeploy = false;
    this.#hasRemovedProduction = false;
  }

  async #names(): Promise<readonly string[]> {
    return (await this.services()).map(({ Spec }) => Spec.Name);
  }

  #forgot(line: string, { text }: Outcome): void {
    for (const volume of line.split(' ').filter((word) => text.split('\n').includes(word))) this.#left.forget(volume);
  }
}
