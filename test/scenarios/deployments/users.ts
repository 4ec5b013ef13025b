import { STACK } from '../mistakes/apps.js';
import type { Dice } from '../mistakes/dice.js';
import { wayBackOf } from './rules.js';
import type { Command, Deploy, Shell, UserName } from './shell.js';
import { edited, FIRST_FILE, isSound, withMistake, type StackFile } from './stack-file.js';
import type { Witness } from './witness.js';

/** What the two users do. Each runs one command at a time. */
export class Users {
  #releases = FIRST_FILE.release;

  constructor(
    private readonly shell: Shell,
    private readonly witness: Witness,
    private readonly dice: Dice,
  ) {}

  act(): void {
    const { dice, shell } = this;
    const idle = (['ann', 'ci'] as const).filter((name) => shell.running.every(({ user }) => user !== name));
    if (idle.length === 0 && dice.chance(0.5)) return;
    if (idle.length === 0 || (idle.length === 1 && dice.chance(0.15))) return dice.pick(shell.running).interrupt();
    const user = dice.pick(idle);
    const run = (line: string) => (): Command => shell.run(user, line);
    const last = shell.commands.findLast((one) => one.user === user && one.deploy !== undefined);
    const back = shell.commands.flatMap((one) => wayBackOf(one) ?? []).at(-1);
    dice.weighted<() => Command>([
      [5, () => this.#deploy(user, this.#edit())],
      [8, () => this.#deploy(user, withMistake(this.#edit(), dice, user === 'ci'))],
      [2, () => this.#deploy(user, last?.deploy?.file ?? FIRST_FILE)],
      [2, run(`stack rollback ${STACK}${dice.pick(['', ' --prune'])}`)],
      [back === undefined ? 0 : 2, run(back ?? '')],
      [1, run(`stack follow ${STACK}`)],
      [user === 'ann' ? 4 : 0, run(`service ${this.#plainChange()} --detach`)],
    ])();
  }

  /** Deploys a file without mistakes: a new one, or the last one again. */
  repair(takeOver: boolean): Command {
    const last = this.#taken();
    const file = isSound(last) && this.dice.chance(0.6) ? last : this.#edit();
    return this.shell.deploy(this.dice.pick(['ann', 'ci']), { file, prune: true, takeOver });
  }

  #deploy(user: UserName, file: StackFile): Command {
    const { dice } = this;
    const timeout = dice.chance(0.15) ? dice.pick(['1s', '5s', '20s']) : undefined;
    const deploy: Deploy = { file, prune: dice.chance(0.7), takeOver: dice.chance(0.25), timeout };
    return this.shell.deploy(user, deploy);
  }

  #plainChange(): string {
    const { dice } = this;
    const service = `${STACK}_${dice.pick(['web', 'web', 'worker', 'db'])}`;
    return dice.pick([
      `update ${service} --env-add TOUCH=${this.shell.commands.length}`,
      `scale ${STACK}_web=${dice.between(1, 3)}`,
      `rollback ${service}`,
    ]);
  }

  #edit(): StackFile {
    return edited(this.#taken(), ++this.#releases, this.shell.style, this.dice);
  }

  /** The last file that the swarm has taken. So nothing of a refused release gets into a later one. */
  #taken(): StackFile {
    const last = this.shell.commands.findLast(
      ({ name, deploy }) => deploy !== undefined && this.witness.by(name).length > 0,
    );
    return last?.deploy?.file ?? FIRST_FILE;
  }
}
