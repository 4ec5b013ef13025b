import { LONE_SECRET, STACK_SECRET, type App } from './apps.js';
import { Commands, type Intent } from './commands.js';
import type { Dice } from './dice.js';
import type { Knowledge } from './knowledge.js';
import type { Swarm } from './swarm.js';
import { hasSoundImage, isBadData, isSound, PROGRAMS } from './versions.js';

const SECRETS = [STACK_SECRET, LONE_SECRET];

/** The first stack file lacks this service. */
const ADDED_LATER = 'shop_search';

type Action = () => Promise<void>;

export interface UserDeps {
  readonly swarm: Swarm;
  readonly known: Knowledge;
  readonly dice: Dice;
  /** Lets time pass, in which the leader may change. */
  readonly pause: (ms: number) => Promise<void>;
}

/** Somebody who makes mistakes and corrects them. A new thing to do needs a command and a row in {@link act}. */
export class User {
  readonly #commands: Commands;
  /** What the user has last written for each service, whatever became of it. */
  readonly #intents = new Map<App, Intent>();
  #number = 0;

  constructor(
    private readonly apps: readonly App[],
    private readonly deps: UserDeps,
  ) {
    this.#commands = new Commands(deps.swarm, deps.known);
  }

  async begin(): Promise<void> {
    for (const secret of SECRETS) await this.#writeSecret(secret, 0);
    for (const app of this.apps.filter(({ name }) => name !== ADDED_LATER)) {
      await this.#commands.deploy(app, this.#newIntent(app, app.schedule === undefined ? 0.05 : 0.4));
    }
  }

  act(): Promise<void> {
    const { dice, known } = this.deps;
    const existing = [...this.#intents.keys()];
    const corrections = this.#corrections();
    return dice.weighted<Action>([
      [4, () => this.#deployStack(0.25)],
      [6, () => this.#update(dice.pick(existing), 0.45)],
      [3, () => this.#writeSecret(dice.pick(SECRETS), 0.55)],
      [4 * corrections.length, () => dice.pick(corrections)()],
      [1, () => this.#rollBack()],
      [1, () => this.#commands.runNow(dice.pick(existing.filter(({ schedule }) => schedule !== undefined)))],
      [known.isHeld ? 10 : 1, () => this.#commands.holdOrRelease()],
      [2, () => this.dismiss(0.7)],
    ])();
  }

  /** Corrects each mistake with one command, and touches nothing else. */
  async correctAll(): Promise<void> {
    for (const correct of this.#corrections()) await correct();
    if (this.deps.known.isHeld) await this.#commands.holdOrRelease();
  }

  async dismiss(share: number): Promise<void> {
    for (const finding of await this.deps.swarm.findings()) {
      if (finding.event !== undefined && this.deps.dice.chance(share)) await this.#commands.dismiss(finding);
    }
  }

  #corrections(): readonly Action[] {
    const { known } = this.deps;
    const secrets = SECRETS.filter((secret) => isBadData(known.newestData.get(secret) ?? ''));
    const broken = [...known.services.values()].filter(({ wanted }) => !wanted.fits || !hasSoundImage(wanted));
    return [
      ...secrets.map((secret) => () => this.#writeSecret(secret, 0)),
      ...broken.map(
        ({ app }) =>
          () =>
            this.#update(app, 0),
      ),
    ];
  }

  /** Edits some of the stack file, most likely what is wrong in it, and deploys all of it in any order. */
  async #deployStack(risk: number): Promise<void> {
    const { dice, pause } = this.deps;
    if (dice.chance(0.3)) await this.#writeSecret(STACK_SECRET, risk);
    const left = new Set(this.apps.filter(({ isInStack }) => isInStack));
    while (left.size > 0) {
      const app = dice.pick([...left]);
      left.delete(app);
      const old = this.#intents.get(app);
      const isKept = old !== undefined && dice.chance(isSound({ ...old, data: '' }) ? 0.5 : 0.2);
      await this.#commands.deploy(app, isKept ? old : this.#newIntent(app, risk));
      await pause(dice.between(10, 2_000));
    }
  }

  #update(app: App, risk: number): Promise<void> {
    return this.#commands.update(app, this.#newIntent(app, risk));
  }

  async #rollBack(): Promise<void> {
    const { known, dice } = this.deps;
    const service = dice.pick(known.stack.filter((each) => each.app.secret === undefined));
    if (!service.isUsersUpdate) return;
    await this.#commands.rollBack(service.app);
    service.isUsersRollback = true;
    // A rollback to an equal spec can create a new task too, and a finding waits for that task from its creation.
    if (!service.declared.fits) service.declaredMs = known.journal.nowMs;
  }

  #writeSecret(name: string, risk: number): Promise<void> {
    return this.#commands.writeSecret(name, `${this.deps.dice.chance(risk) ? 'bad' : 'right'}:${++this.#number}`);
  }

  /** @param risk the chance of a mistake. */
  #newIntent(app: App, risk: number): Intent {
    const { dice } = this.deps;
    const { sound, broken } = PROGRAMS[app.schedule === undefined ? 'service' : 'job'];
    const mistake = dice.chance(risk) ? dice.pick(['image', 'image', 'image', 'constraint']) : undefined;
    const program = dice.pick<string>(mistake === 'image' ? broken : sound);
    const intent = { image: `${program}:${++this.#number}`, fits: mistake !== 'constraint' };
    this.#intents.set(app, intent);
    return intent;
  }
}
