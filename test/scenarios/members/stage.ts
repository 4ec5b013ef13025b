import assert from 'node:assert';

import { Logs, NodeRole, NodeSpec_Availability, Operator, type Node, type Service } from '../../../src/api/index.js';
import { randomInt, type Random } from '../../../src/base/index.js';
import { RestoreServer } from '../../../src/features/backups/manager/index.js';
import { findingsResponse, FindingsWatch } from '../../../src/features/findings/manager/index.js';
import { InventoryServer } from '../../../src/features/inventory/manager/index.js';
import { judgeEntry } from '../../../src/features/users/manager/index.js';
import { bindService, createClient } from '../../../src/rpc/index.js';
import { by } from '../../../src/store/index.js';
import { DialogueTrace } from '../../dialogues/trace.test-helper.js';
import type { Running, ShellStage } from '../careless/stage.js';
import { simulatedTools } from '../data/docker.js';
import { passUntil } from '../data/pass-until.js';
import { Shell } from '../data/shell.js';
import type { Note } from '../harness/seed-run.test-helper.js';
import { ServiceWorld, type Leader, type LeaderParts } from '../harness/service-world.js';
import { copiesOn } from '../judge/copies.js';
import { Judge } from '../judge/judge.js';
import { Containers } from './containers.js';
import { Group } from './group.js';
import { servicesOf, STACK, type GroupShape, type Shape } from './project.js';
import { MemberRules } from './rules.js';
import { replicasOf, Witness } from './witness.js';

const TICK_MS = 1_000;

/** It is drained, and never lost. */
const MANAGER = 'manager';

/** The components of a leader and real agents, whose containers form replicated groups. */
export class GroupStage implements ShellStage {
  /** All machines, also those that were removed from the swarm. */
  readonly nodes: string[] = [];
  readonly world: ServiceWorld;
  readonly containers: Containers;
  readonly witness: Witness;
  readonly groups: readonly Group[];
  readonly judge: Judge;
  readonly rules: MemberRules;
  /** The Compose files, by path. */
  readonly #files = new Map<string, object>();
  readonly #shell: Shell;
  readonly #trace: DialogueTrace | undefined;
  #broken: Error | undefined;

  constructor(
    readonly shape: Shape,
    private readonly random: Random,
    private readonly print: Note | undefined,
  ) {
    this.world = new ServiceWorld([
      { event: (event) => this.#trace?.event(event) },
      { event: (event) => this.witness.event(event) },
      { event: (event) => this.rules.event(event) },
    ]);
    const { world } = this;
    this.#trace = print && new DialogueTrace(world.clock);
    this.containers = new Containers(world, random);
    this.witness = new Witness(world, this.containers);
    this.judge = new Judge(
      {
        copies: () => this.nodes.flatMap((node) => copiesOn(node, world.host(node).executor)),
        served: () => this.groups.flatMap(({ served }) => served),
      },
      ({ rule }) => this.note(`# breach: ${rule}`),
    );
    this.groups = shape.groups.map(
      (one) => new Group(one, () => this.#sizeOf(one), this.containers, this.judge, random),
    );
    this.rules = new MemberRules(this, (rule, text) => {
      if (this.#broken === undefined) this.note(`# breach: ${rule}`);
      this.#broken ??= new Error(`${rule}: ${text}`);
    });
    this.#shell = new Shell(world, random, simulatedTools(this.#files, MANAGER));
    this.#shell.judge = this.judge;
    world.features = (leader) => this.#features(leader);
  }

  /** The workers that belong to the swarm. */
  get joined(): readonly Node[] {
    return this.world.store.view((tx) => tx.find('node', by.all())).filter(({ id }) => id !== MANAGER);
  }

  async start(): Promise<void> {
    await this.world.start();
    await this.#addManager();
    while (this.nodes.length < this.shape.nodes) await this.addNode();
    this.#tick();
  }

  async addNode(): Promise<void> {
    const name = `w${this.nodes.length + 1}`;
    await this.world.addNode(name, {}, {});
    this.nodes.push(name);
    this.containers.watch(name);
    // Moves from and to such a node stop the tasks for the whole copy.
    this.world.host(name).executor.localVolumes.canCopyLive = randomInt(this.random, 6) > 0;
    await this.pass(500);
  }

  /** Adds a line to the trace, after what has happened in the swarm. */
  note(line: string): void {
    for (const one of [...(this.#trace?.take() ?? []), line]) this.print?.(one);
  }

  /** Returns the path of the Compose file. */
  save(file: object): string {
    const path = `/shop/compose${this.#files.size}.yaml`;
    this.#files.set(path, file);
    this.#shell.files.set(path, JSON.stringify(file));
    return path;
  }

  service(name: string): Service | undefined {
    return this.world.store.view((tx) => tx.find('service', by.name(name))[0]);
  }

  isOn(node: string): boolean {
    return this.world.host(node).stop !== undefined;
  }

  swarmctl(args: readonly string[]): Running {
    return this.#shell.swarmctl(args);
  }

  async pass(ms: number): Promise<void> {
    await this.world.pass(ms);
    if (this.#broken !== undefined) throw this.#broken;
    this.judge.check();
  }

  until(what: string, holds: () => Promise<boolean> | boolean, periodMs?: number): Promise<void> {
    return passUntil(this, what, holds, periodMs);
  }

  shutDown(node: string): Promise<void> {
    return this.cutPower(node);
  }

  cutPower(node: string): Promise<void> {
    return this.world.loseNode(node);
  }

  async boot(node: string): Promise<void> {
    this.world.startNode(node);
    await this.pass(1_000);
  }

  async changeLeader(): Promise<void> {
    this.#shell.disconnect();
    await this.world.stepDown();
    this.world.lead();
    this.#shell.disconnect();
    this.rules.leaderChanged();
  }

  async #addManager(): Promise<void> {
    await this.world.addNode(MANAGER, {}, {});
    await this.world.store.update((tx) => {
      const node = tx.get('node', MANAGER);
      assert(node?.spec !== undefined);
      const spec = { ...node.spec, desiredRole: NodeRole.MANAGER, availability: NodeSpec_Availability.DRAIN };
      tx.update('node', { ...node, role: NodeRole.MANAGER, spec });
    });
  }

  #tick(): void {
    const { clock } = this.world;
    for (const group of this.groups) group.tick(clock.monotonicMs());
    this.rules.tick();
    clock.setTimer(TICK_MS, () => this.#tick());
  }

  /** A member whose own service is scaled to 0 is only stopped. To scale the only service reconfigures the group. */
  #sizeOf(group: GroupShape): number {
    const { name, layout } = group;
    if (layout === 'replicas') return replicasOf(this.service(`${STACK}_${name}`));
    return servicesOf(group).filter((service) => this.service(`${STACK}_${service}`) !== undefined).length;
  }

  /** The doctor, restores and the nodes' inventory. There is no Raft group for the doctor to examine. */
  #features({ base, agents, data, tunnels }: Leader): LeaderParts {
    const findings = new FindingsWatch(base);
    const operator = bindService(Operator, {
      examine: async () => ({}),
      listFindings: async ({ fresh }, { signal }) => findingsResponse(await findings.list(signal, fresh)),
    });
    const restores = new RestoreServer({
      ...base,
      judgeEntry,
      nodeId: MANAGER,
      tunnels: tunnels.opener,
      replacer: data.replacer,
      usageOf: () => undefined,
      connectLogs: () => createClient(Logs, this.world.channel()),
    });
    const inventory = new InventoryServer({ ...base, agents });
    return { services: [operator, restores.service(), inventory.service()], components: [findings, restores] };
  }
}
