import { errorText, refusal } from '../../../base/index.js';
import { confirm } from '../../../cli/swarmctl/confirm.js';
import { runDoctor } from '../../../cli/swarmctl/nouns/doctor.js';
import { ReportedFailure } from '../../../cli/swarmctl/program.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { machineProblems, nodeIdOf } from './checks.js';
import {
  buildText,
  type Build,
  type Facts,
  type Machine,
  type MachineTools,
  type Member,
  type PackageFile,
} from './machine.js';
import { choosePackage } from './packages.js';
import type { SshTarget } from './ssh-target.js';
import { refuseAll, tell, waitUntilClear } from './steps.js';
import { memberOf } from './swarm-view.js';
import { absenceOf, kindOf, newerRelease, pauseOf, quorumObstacle, rankOf, runs, wayBack } from './upgrade-rules.js';

/** Several elections fit into each. */
const QUORUM_TIMEOUT_MS = 30_000;
const RETURN_TIMEOUT_MS = 120_000;

const DOWNGRADE_ADVICE =
  'An older release ignores newer features, and may refuse a newer log. To upgrade instead, run "npm run package" in a newer checkout, or name a newer package with --package.';

export interface UpgradeFlags {
  readonly package?: string;
  readonly yes?: boolean;
}

interface Seen {
  readonly machine: Machine;
  /** From before the first change. */
  readonly facts: Facts;
}

interface Candidate extends Seen {
  readonly file: PackageFile;
}

/** `swarmctl node upgrade`. It asks the managers among the machines about the swarm, so it works with every release. */
export async function upgradeMachines(
  session: Session,
  tools: MachineTools,
  targets: readonly SshTarget[],
  flags: UpgradeFlags,
): Promise<void> {
  const packages = await tools.packages(flags.package);
  await using connections = new AsyncDisposableStack();
  const seen: Seen[] = [];
  for (const target of targets) {
    const machine = connections.use(await tools.connect(target, session.terminal.isInputTyped, session.signal));
    await tell(session, machine, 'checking the machine');
    seen.push({ machine, facts: await machine.look() });
  }
  await new Upgrade(session, seen, flags).run(packages);
}

class Upgrade {
  readonly #builds = new Map<PackageFile, Build>();
  /** The machines that can tell about the swarm. */
  readonly #managers: Set<Machine>;
  #isPauseAccepted: boolean;
  #upgraded = 0;

  constructor(
    private readonly session: Session,
    private readonly seen: readonly Seen[],
    private readonly flags: UpgradeFlags,
  ) {
    this.#managers = new Set(seen.filter(({ facts }) => facts.docker?.isManager).map(({ machine }) => machine));
    this.#isPauseAccepted = flags.yes === true;
  }

  async run(packages: readonly PackageFile[]): Promise<void> {
    const { session } = this;
    const queue = await this.#plan(packages);
    for (const [at, candidate] of queue.entries()) await this.#upgrade(candidate, queue.slice(at + 1));
    await session.note(this.#upgraded === 0 ? 'Nothing to do.' : `Upgraded ${this.#upgraded} of ${this.seen.length}.`);
    const manager = queue.find(({ machine }) => this.#managers.has(machine));
    if (manager !== undefined) await session.print(session.hinted(await manager.machine.doctor()));
    else if (queue.length > 0 && session.flags.context !== undefined) await runDoctor(session);
  }

  /** Checks all machines, and puts them in order. */
  async #plan(packages: readonly PackageFile[]): Promise<readonly Candidate[]> {
    const members = await this.#members();
    const [problems, queue]: [string[], Candidate[]] = [[], []];
    for (const { machine, facts } of this.seen) {
      const [kind, file, id] = [kindOf(facts), choosePackage(packages, facts), nodeIdOf(facts)];
      const refuse = (problem: string): number => problems.push(`${machine.target.text}: ${problem}`);
      if (kind === 'stock') await tell(this.session, machine, 'skipped: it runs stock Docker');
      else if (kind !== 'ours') refuse(kind.problem);
      else if (typeof file === 'string') refuse(file);
      else if (id !== undefined && members?.some((member) => member.id === id) === false) {
        refuse('it is no node of the same swarm: upgrade it with a command of its own');
      } else {
        // A swarmd that does not answer is a reason for an upgrade, or for the way back.
        if (facts.docker !== undefined) machineProblems(facts).forEach(refuse);
        queue.push({ machine, facts, file });
      }
    }
    await refuseAll(this.session, problems);
    return queue.toSorted((a, b) => rankOf(a.facts, members) - rankOf(b.facts, members));
  }

  async #upgrade(candidate: Candidate, later: readonly Candidate[]): Promise<void> {
    const { session } = this;
    const { machine, file } = candidate;
    const facts = await machine.look();
    const known = this.#builds.get(file);
    const isStaged = known === undefined || facts.installed?.build !== known.build;
    let isChanged = false;
    try {
      if (isStaged) await tell(session, machine, `copying ${file.name} to a temporary folder`);
      const build = isStaged ? await machine.stage(file) : known;
      if (known === undefined) await this.#confirmDowngrades(file, build, [candidate, ...later]);
      this.#builds.set(file, build);
      let key = '';
      if (!runs(facts, build)) {
        await this.#spare(machine, facts);
        isChanged = true;
        key = await this.#restart(candidate, facts, build);
      }
      await this.#awaitReturn(machine, build, key);
      await tell(session, machine, `${isChanged ? 'back with' : 'up to date with'} ${buildText(build)}`);
      if (isChanged) this.#upgraded++;
    } catch (error) {
      if (!isChanged && !(error instanceof Absence)) throw error;
      await session.note(stopText(session.signal.aborted ? 'interrupted' : errorText(error), candidate, later));
      throw session.signal.aborted ? error : new ReportedFailure();
    } finally {
      if (isStaged || facts.hasStaged) await machine.unstage();
    }
  }

  /** Asks once for all machines of a package, before the first of them changes. */
  async #confirmDowngrades(file: PackageFile, build: Build, queue: readonly Candidate[]): Promise<void> {
    const { session, flags } = this;
    const newer = queue.flatMap((candidate) => {
      const release = candidate.file === file ? newerRelease(candidate.facts, build) : undefined;
      return release === undefined ? [] : [`${candidate.machine.target.text} has ${release}`];
    });
    if (newer.length === 0) return;
    await session.note(
      oneLine(`This is a downgrade: ${file.name} is release ${build.version}, and ${newer.join(', ')}.`),
    );
    await session.note(DOWNGRADE_ADVICE);
    // Scripts go back by naming the earlier package, as the message of a failed upgrade tells them to.
    const isMeant = flags.yes === true || (flags.package !== undefined && !session.terminal.isInputTyped);
    if (!isMeant) await confirm(session, `Go back to ${oneLine(build.version)}?`);
  }

  /** Returns the key that the machine needs if it comes back locked. */
  async #restart({ machine, file }: Candidate, facts: Facts, build: Build): Promise<string> {
    const { session } = this;
    if (facts.installed?.build !== build.build) {
      await tell(
        session,
        machine,
        `installing ${buildText(build)} over ${facts.docker?.swarmdVersion ?? 'what it has'}`,
      );
      await machine.install(file);
      await this.#spare(machine, facts);
    }
    const [asked] = this.#managers.has(machine) ? [machine] : this.#managers;
    const key = (await asked?.unlockKey()) ?? '';
    await tell(session, machine, 'restarting swarmd; its containers keep running');
    for (const warning of await machine.setUp(true)) await tell(session, machine, warning);
    return key;
  }

  /** Throws unless the swarm can do without the machine now. */
  async #spare(machine: Machine, facts: Facts): Promise<void> {
    const { session } = this;
    let members: readonly Member[] | undefined;
    const obstacle = await waitUntilClear(session, QUORUM_TIMEOUT_MS, async () =>
      quorumObstacle(facts, (members = await this.#members())),
    );
    if (obstacle !== undefined) {
      const remedy = 'bring all managers back, or remove those that are lost, and run the same command again';
      throw refusal(`${machine.target.text} was not restarted: ${obstacle}: ${remedy}`);
    }
    const pause = pauseOf(facts, members);
    if (pause === undefined || this.#isPauseAccepted) return;
    await session.note(pause);
    await confirm(session, 'Upgrade all the same?');
    this.#isPauseAccepted = true;
  }

  async #awaitReturn(machine: Machine, build: Build, key: string): Promise<void> {
    const absence = await waitUntilClear(this.session, RETURN_TIMEOUT_MS, async () => {
      let facts = await machine.look();
      if (facts.docker?.state === 'locked' && key !== '') {
        await tell(this.session, machine, 'unlocking it');
        await machine.unlock(key);
        facts = await machine.look();
      }
      if (facts.docker?.isManager !== true) return absenceOf(facts, build, await this.#members());
      this.#managers.add(machine);
      // Its own answer shows that it follows a leader.
      return absenceOf(facts, build, await machine.members());
    });
    if (absence !== undefined) throw new Absence(`${machine.target.text} has not come back: ${absence}`);
  }

  async #members(): Promise<readonly Member[] | undefined> {
    for (const manager of this.#managers) {
      const members = await manager.members();
      if (members !== undefined) return members;
    }
    const { control, call, signal, flags } = this.session;
    if (this.#managers.size > 0 || flags.context === undefined) return undefined;
    const listed = await control.listNodes({}, call).catch(() => signal.throwIfAborted());
    return listed?.nodes.map(memberOf);
  }
}

class Absence extends Error {}

function stopText(reason: string, { machine, facts }: Candidate, later: readonly Candidate[]): string {
  const { text } = machine.target;
  return [
    `swarmctl: the upgrade has stopped: ${oneLine(reason)}`,
    ...(later.length === 0 ? [] : [`  not touched: ${later.map((one) => one.machine.target.text).join(' ')}`]),
    `  to see why:  journalctl --unit swarmd, on ${text}`,
    '  to go on:    run the same command again',
    `  to go back:  ${oneLine(wayBack(text, facts))}`,
  ].join('\n');
}
