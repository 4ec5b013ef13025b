import { isDown, NodeSpec_Availability } from '../../../src/api/index.js';
import { randomInt, type Random } from '../../../src/base/index.js';
import { ShellUser, type Habits } from '../careless/shell-user.js';
import type { Outcome, Running } from '../careless/stage.js';
import type { Group } from './group.js';
import { imageOf, servicesOf, STACK, stackFile, volumesOf, type Flaw, type GroupShape } from './project.js';
import type { GroupStage } from './stage.js';

/** A trouble comes at most this long after the start of a command. */
const TROUBLE_MS = [500, 3_000, 10_000];

/** What the user knows and does between the actions. */
export class GroupUser extends ShellUser<GroupStage, GroupUser> {
  readonly seen = { remedies: 0 };
  /** By group: the image in the Compose file. */
  readonly images = new Map<GroupShape, string>();
  /** Whether nothing fails while a command runs. */
  isCalm = true;
  /** Whether something has failed since the last command began, so that its output may be outdated. */
  wasDisturbed = false;
  protected override readonly waitLimit = '15s';

  constructor(stage: GroupStage, random: Random, habits: Habits<GroupUser>) {
    super(stage, random, habits);
    for (const group of stage.shape.groups) this.images.set(group, this.newImage(group));
  }

  /** The nodes of the swarm that have power. */
  get nodesOn(): readonly string[] {
    return this.stage.joined.map(({ id }) => id).filter((node) => this.stage.isOn(node));
  }

  get nodesOff(): readonly string[] {
    return this.stage.joined.map(({ id }) => id).filter((node) => !this.stage.isOn(node));
  }

  /** Whether a node has lost its power, or got it back, and the swarm does not know that yet. */
  get hasUnnoticedChange(): boolean {
    return this.stage.joined.some((node) => isDown(node) === this.stage.isOn(node.id));
  }

  /** As `node ls` shows them. */
  get activeNodes(): readonly string[] {
    const active = this.stage.joined.filter((node) => node.spec?.availability === NodeSpec_Availability.ACTIVE);
    return active.filter((node) => !isDown(node)).map(({ id }) => id);
  }

  get inactiveNodes(): readonly string[] {
    return this.stage.joined
      .filter(({ spec }) => spec?.availability !== NodeSpec_Availability.ACTIVE)
      .map(({ id }) => id);
  }

  /** The active nodes on which no member of the group has run last. */
  freeNodes({ members }: Group): readonly string[] {
    const taken = members.map((member) => this.stage.containers.lastOf(member)?.node);
    return this.activeNodes.filter((node) => !taken.includes(node));
  }

  anyGroup(): Group {
    return this.pick(this.stage.groups);
  }

  anyService({ shape } = this.anyGroup()): string {
    return `${STACK}_${this.pick(servicesOf(shape))}`;
  }

  newImage(group: GroupShape, flaw?: Flaw): string {
    return imageOf(group, this.newNumber(), flaw);
  }

  isOneIn(count: number): boolean {
    return randomInt(this.random, count) === 0;
  }

  addNode(): Promise<void> {
    this.habits.note?.('> a node joins');
    return this.stage.addNode();
  }

  deploy(flags = ''): Promise<Outcome> {
    this.habits.note?.(`> edits ${[...this.images.values()].join(', ')}`);
    const file = stackFile(this.stage.shape.groups, (group) => this.images.get(group) ?? '');
    return this.run(`stack deploy ${STACK} --file ${this.stage.save(file)} ${flags}`);
  }

  /** @param heedsWarnings false if the command was the only way that the user was shown. */
  override async run(line: string, heedsWarnings = true): Promise<Outcome> {
    const { rules, witness, judge, world } = this.stage;
    const [, verb, node = ''] = /^node (drain|activate) (\S+)/.exec(line) ?? [];
    const isSafeDrain = verb === 'drain' && !line.includes('--now');
    const isFirstAtOnce = verb === 'drain' && !isSafeDrain && !witness.drainedAtOnce.has(node);
    if (isFirstAtOnce) witness.drainedAtOnce.add(node);
    for (const member of this.#reassignedBy(line)) rules.reassigns(member);
    if (line.startsWith('data assign')) for (const word of line.split(' ')) world.rollouts.assignedByHand.add(word);
    const command = this.start(line);
    const placed = /^(service scale|stack (deploy|rollback)|service rollback)/.test(line)
      ? this.#members
      : this.membersIn(line);
    if (heedsWarnings) for (const member of placed) rules.places(member, command);
    const outcome = await this.#disturbed(command);
    world.rollouts.assignedByHand.clear();
    const isRefused = isFirstAtOnce && outcome.text.includes('would take their majority');
    if (isRefused || (verb === 'activate' && outcome.code === 0)) witness.drainedAtOnce.delete(node);
    if (outcome.code !== 0 && (isSafeDrain || line.startsWith('data move')))
      rules.refused(line, outcome.text.slice(outcome.text.lastIndexOf('swarmctl: ')));
    judge.checkNothingLost();
    return outcome;
  }

  /** The members whose volumes a command names. */
  membersIn(line: string): readonly string[] {
    const words = line.split(' ');
    return this.stage.groups.flatMap(({ shape, members }) =>
      members.filter((_, at) => words.includes(volumesOf(shape)[at] ?? '')),
    );
  }

  get #members(): readonly string[] {
    return this.stage.groups.flatMap(({ members }) => members);
  }

  async #disturbed(command: Running): Promise<Outcome> {
    this.wasDisturbed = !this.isCalm && this.isOneIn(4);
    if (this.wasDisturbed) {
      await this.stage.pass(randomInt(this.random, this.pick(TROUBLE_MS)));
      await this.make(this.pick(this.habits.troubles));
    }
    return this.end(command);
  }

  /** A restore gives new volumes to the members whose nodes are lost. */
  #reassignedBy(line: string): readonly string[] {
    if (line.startsWith('data assign')) return this.membersIn(line);
    if (!line.startsWith('data restore')) return [];
    return this.#members.filter((member) => !this.nodesOn.includes(this.stage.containers.lastOf(member)?.node ?? ''));
  }
}
