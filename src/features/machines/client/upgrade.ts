import { Code, errorText, refusal, SwarmError } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';
import { machineProblems, nodeIdOf } from './checks.js';
import type { Build, Facts, Machine, MemberSummary, Workstation, NodeSummary, PackageFile } from './machine.js';
import { choosePackage } from './packages.js';
import type { SshTarget } from './ssh-target.js';
import { ChecksFailed, waitUntilClear, type MachineEvent } from './steps.js';
import { listMembers, summaryOf } from './swarm-view.js';
import {
  whyNotBack,
  downgradeProblem,
  kindOf,
  managersIfPaused,
  memberObstacle,
  quorumObstacle,
  rankOf,
  runs,
  rollbackCommand,
} from './upgrade-rules.js';

/** Both timeouts are long enough for several elections. */
const QUORUM_TIMEOUT_MS = 30_000;
const RETURN_TIMEOUT_MS = 120_000;
/** How long to wait for a member of a replicated group to become healthy, as after the upgrade of its machine. */
const MEMBERS_TIMEOUT_MS = 120_000;

export interface UpgradeRequest {
  readonly targets: readonly SshTarget[];
  readonly package: string | undefined;
  /** Whether ssh may prompt the user, as for a password. */
  readonly mayAsk: boolean;
  /** Whether the connection goes to these machines' swarm. It is used only if no manager is among them. */
  readonly isConnected: boolean;
}

export type UpgradeEvent =
  | MachineEvent
  | { readonly kind: 'stock' | 'restarting' | 'unlocking' }
  | { readonly kind: 'installing'; readonly build: Build; readonly over: string | undefined }
  | { readonly kind: 'done'; readonly build: Build; readonly isChanged: boolean };

interface UpgradeDeps {
  readonly workstation: Workstation;
  readonly report: Report<UpgradeEvent & { readonly host: string }>;
  /** Throws unless the user agrees that a swarm with so few managers pauses. */
  readonly confirmPause: (managers: number) => Promise<void>;
}

export interface UpgradeResult {
  /** How many machines run swarmd, and how many of these were changed. */
  readonly checked: number;
  readonly upgraded: number;
  /** The report of `swarmctl cluster doctor` on one of the managers among them. */
  readonly doctor: string | undefined;
  readonly hasProxyFailed: boolean;
}

/** The upgrade has stopped at a machine that may be out of service. */
export class UpgradeStopped extends SwarmError {
  readonly host: string;
  readonly untouched: readonly string[];
  /** A command that brings the earlier version back. */
  readonly rollbackCommand: string;

  constructor(cause: unknown, { machine, facts }: Candidate, later: readonly Candidate[]) {
    super(Code.ABORTED, errorText(cause), { cause });
    this.host = machine.target.text;
    this.untouched = later.map((one) => one.machine.target.text);
    this.rollbackCommand = rollbackCommand(this.host, facts);
  }
}

interface SurveyedMachine {
  readonly machine: Machine;
  /** The facts from before the first change. */
  readonly facts: Facts;
}

interface Candidate extends SurveyedMachine {
  readonly file: PackageFile;
}

/** Upgrades one machine at a time. It asks the managers among them about the swarm, so it needs no context. */
export async function upgradeMachines(
  connection: Connection,
  request: UpgradeRequest,
  deps: UpgradeDeps,
): Promise<UpgradeResult> {
  const { workstation, report } = deps;
  const packages = await workstation.packages(request.package);
  await using connections = new AsyncDisposableStack();
  const machines: SurveyedMachine[] = [];
  for (const target of request.targets) {
    const machine = connections.use(await workstation.connect(target, request.mayAsk, connection.signal));
    await report({ kind: 'checking', host: target.text });
    machines.push({ machine, facts: await machine.gatherFacts() });
  }
  return await new Upgrade(connection, machines, request.isConnected, deps).run(packages);
}

class Upgrade {
  readonly #builds = new Map<PackageFile, Build>();
  /** The machines that are managers, and so can be asked about the swarm. */
  readonly #managers: Set<Machine>;
  #isPauseAccepted = false;
  #upgraded = 0;

  constructor(
    private readonly connection: Connection,
    private readonly machines: readonly SurveyedMachine[],
    private readonly isConnected: boolean,
    private readonly deps: UpgradeDeps,
  ) {
    this.#managers = new Set(machines.filter(({ facts }) => facts.docker?.isManager).map(({ machine }) => machine));
  }

  async run(packages: readonly PackageFile[]): Promise<UpgradeResult> {
    const queue = await this.#plan(packages);
    for (const [at, candidate] of queue.entries()) await this.#upgrade(candidate, queue.slice(at + 1));
    const manager = queue.find(({ machine }) => this.#managers.has(machine));
    const hasProxyFailed = manager !== undefined && !(await this.#upgradeProxy(manager.machine));
    return { checked: queue.length, upgraded: this.#upgraded, hasProxyFailed, doctor: await manager?.machine.doctor() };
  }

  /** Returns whether it has succeeded. */
  async #upgradeProxy(manager: Machine): Promise<boolean> {
    const { hasFailed, text: output } = await manager.upgradeProxy();
    for (const text of output.split('\n').filter(Boolean)) await this.#report(manager, { kind: 'remark', text });
    return !hasFailed;
  }

  /** Checks all machines, and puts them in order. */
  async #plan(packages: readonly PackageFile[]): Promise<readonly Candidate[]> {
    const nodes = await this.#nodes();
    const problems: string[] = [];
    const queue: Candidate[] = [];
    for (const { machine, facts } of this.machines) {
      const kind = kindOf(facts);
      const file = choosePackage(packages, facts);
      const id = nodeIdOf(facts);
      const refuse = (problem: string): number => problems.push(`${machine.target.text}: ${problem}`);
      if (kind === 'stock') await this.#report(machine, { kind: 'stock' });
      else if (kind !== 'ours') refuse(kind.problem);
      else if (typeof file === 'string') refuse(file);
      else if (id !== undefined && nodes?.some((node) => node.id === id) === false) {
        refuse('it is not a node of the same swarm: upgrade it with a command of its own');
      } else {
        // The checks are skipped if swarmd does not answer: an upgrade or a rollback may be what repairs it.
        if (facts.docker !== undefined) machineProblems(facts).forEach(refuse);
        queue.push({ machine, facts, file });
      }
    }
    if (problems.length > 0) throw new ChecksFailed(problems);
    return queue.toSorted((a, b) => rankOf(a.facts, nodes) - rankOf(b.facts, nodes));
  }

  async #upgrade(candidate: Candidate, later: readonly Candidate[]): Promise<void> {
    const { machine, file } = candidate;
    const facts = await machine.gatherFacts();
    const known = this.#builds.get(file);
    const isStaged = known === undefined || facts.installed?.build !== known.build;
    let isChanged = false;
    try {
      if (isStaged) await this.#report(machine, { kind: 'copying', file });
      const build = isStaged ? await machine.stage(file) : known;
      if (known === undefined) await this.#refuseDowngrades(file, build, [candidate, ...later]);
      this.#builds.set(file, build);
      let key = '';
      if (!runs(facts, build)) {
        await this.#checkQuorum(machine, facts);
        isChanged = true;
        key = await this.#restart(candidate, facts, build);
      }
      await this.#awaitReturn(machine, build, key);
      await this.#report(machine, { kind: 'done', build, isChanged });
      if (isChanged) this.#upgraded++;
    } catch (error) {
      throw isChanged || error instanceof NotBack ? new UpgradeStopped(error, candidate, later) : error;
    } finally {
      if (isStaged || facts.hasStaged) await machine.unstage();
    }
  }

  /** Checks all machines of a package, before the first of them changes. */
  async #refuseDowngrades(file: PackageFile, build: Build, queue: readonly Candidate[]): Promise<void> {
    const nodes = await this.#nodes();
    const problems = queue.flatMap((candidate) => {
      const problem = candidate.file === file ? downgradeProblem(candidate.facts, build, nodes) : undefined;
      return problem === undefined ? [] : [`${candidate.machine.target.text}: ${problem}`];
    });
    if (problems.length > 0) throw new ChecksFailed(problems);
  }

  /** Installs the build and restarts swarmd. Returns the key that the machine needs if it comes back locked. */
  async #restart({ machine, file }: Candidate, facts: Facts, build: Build): Promise<string> {
    if (facts.installed?.build !== build.build) {
      await this.#report(machine, { kind: 'installing', build, over: facts.docker?.swarmdVersion });
      await machine.install(file, (event) => this.#report(machine, event));
      await this.#checkQuorum(machine, facts);
    }
    const [asked] = this.#managers.has(machine) ? [machine] : this.#managers;
    const key = (await asked?.unlockKey()) ?? '';
    await this.#report(machine, { kind: 'restarting' });
    for (const text of await machine.setUp(true)) await this.#report(machine, { kind: 'remark', text });
    return key;
  }

  /** Throws unless the swarm can do without the machine now. */
  async #checkQuorum(machine: Machine, facts: Facts): Promise<void> {
    let nodes: readonly NodeSummary[] | undefined;
    const obstacle = await waitUntilClear(this.connection, QUORUM_TIMEOUT_MS, async () =>
      quorumObstacle(facts, (nodes = await this.#nodes())),
    );
    if (obstacle !== undefined) {
      const remedy = 'bring all managers back, or remove those that are lost, and run the same command again';
      throw refusal(`${machine.target.text} was not restarted: ${obstacle}: ${remedy}`);
    }
    await this.#checkMembers(machine, facts);
    const managers = managersIfPaused(facts, nodes);
    if (managers === undefined || this.#isPauseAccepted) return;
    await this.deps.confirmPause(managers);
    this.#isPauseAccepted = true;
  }

  async #checkMembers(machine: Machine, facts: Facts): Promise<void> {
    const obstacle = await waitUntilClear(this.connection, MEMBERS_TIMEOUT_MS, async () => {
      const members = await this.#members();
      if (members !== undefined) return memberObstacle(facts, members);
      // Without a leader nobody can list the members. The check of the quorum covers that case.
      return (await this.#nodes()) === undefined ? undefined : 'the members of replicated groups cannot be listed';
    });
    if (obstacle === undefined) return;
    const remedy = 'see swarmctl cluster doctor, repair or remove that member, and run the same command again';
    throw refusal(`${machine.target.text} was not restarted: ${obstacle}: ${remedy}`);
  }

  async #members(): Promise<readonly MemberSummary[] | undefined> {
    for (const manager of this.#managers) {
      const members = await manager.members();
      if (members !== undefined) return members;
    }
    if (this.#managers.size > 0 || !this.isConnected) return undefined;
    return await listMembers(this.connection).catch(() => {
      this.connection.signal.throwIfAborted();
      return undefined;
    });
  }

  async #awaitReturn(machine: Machine, build: Build, key: string): Promise<void> {
    const absence = await waitUntilClear(this.connection, RETURN_TIMEOUT_MS, async () => {
      let facts = await machine.gatherFacts();
      if (facts.docker?.state === 'locked' && key !== '') {
        await this.#report(machine, { kind: 'unlocking' });
        await machine.unlock(key);
        facts = await machine.gatherFacts();
      }
      if (facts.docker?.isManager !== true) return whyNotBack(facts, build, await this.#nodes());
      this.#managers.add(machine);
      // Ask this manager itself: an answer proves that it follows a leader.
      return whyNotBack(facts, build, await machine.nodes());
    });
    if (absence !== undefined) throw new NotBack(`${machine.target.text} has not come back: ${absence}`);
  }

  async #nodes(): Promise<readonly NodeSummary[] | undefined> {
    for (const manager of this.#managers) {
      const nodes = await manager.nodes();
      if (nodes !== undefined) return nodes;
    }
    const { control, call, signal } = this.connection;
    if (this.#managers.size > 0 || !this.isConnected) return undefined;
    const listed = await control.listNodes({}, call).catch(() => signal.throwIfAborted());
    return listed?.nodes.map(summaryOf);
  }

  async #report({ target }: Machine, event: UpgradeEvent): Promise<void> {
    await this.deps.report({ ...event, host: target.text });
  }
}

class NotBack extends Error {}
