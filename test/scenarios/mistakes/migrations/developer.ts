import {
  UpdateServiceRequest_Rollback,
  type NodeSpec,
  type Service,
  type ServiceSpec,
} from '../../../../src/api/index.js';
import { NEVER } from '../../../../src/base/index.js';
import { activatedNode, drainedNode, safelyDrainedNode } from '../../../../src/features/rebalance/model/index.js';
import { STACK_SECRET } from '../apps.js';
import { changeService, putSecret } from '../commands.js';
import type { Journal } from '../journal.js';
import type { UserDeps } from '../user.js';
import { containerOf } from '../versions.js';
import { PARTS, specOf, type Part, type Shop } from './shop.js';

const CALL = { signal: NEVER };

/** A user who releases versions whose migrations may fail, and keeps working meanwhile. */
export class Developer {
  #secrets = 0;
  #drained: string | undefined;

  constructor(
    private readonly shop: Shop,
    private readonly deps: Omit<UserDeps, 'known'> & { readonly journal: Journal },
  ) {}

  async release(): Promise<void> {
    const { dice } = this.deps;
    this.shop.release++;
    if (dice.chance(0.2)) this.shop.database++;
    this.shop.migration = dice.pick(['works', 'slow', 'fails', 'fails', 'fails-late', 'hangs']);
    await this.deploy();
  }

  /** In any order, and sometimes more slowly than the swarm waits for quiet. */
  async deploy(gapMs = this.deps.dice.pick([500, 2_000, 12_000])): Promise<void> {
    const { dice, pause } = this.deps;
    const left = new Set(PARTS);
    while (left.size > 0) {
      const part = dice.pick([...left]);
      left.delete(part);
      await this.#send(part);
      await pause(dice.between(10, gapMs));
    }
  }

  fixMigration(): Promise<void> {
    this.shop.migration = 'works';
    return this.#send('migrate');
  }

  /** Whether more than the migration is wrong: something was rolled back, or a lost task has paused an update. */
  async seesOtherFailure(): Promise<boolean> {
    for (const part of PARTS) {
      const { spec, updateStatus } = (await this.read(part)) ?? {};
      if (containerOf(spec?.task).image !== containerOf(specOf(this.shop, part).task).image) return true;
      if (/roll|early termination/.test(updateStatus?.message ?? '')) return true;
    }
    return false;
  }

  async scale(): Promise<void> {
    this.shop.replicas = this.deps.dice.between(1, 4);
    this.deps.journal.note(`the user scales web to ${this.shop.replicas}`);
    await this.#change('web', (spec) => ({ ...spec, mode: specOf(this.shop, 'web').mode }));
  }

  async rollBack(): Promise<void> {
    const part = this.deps.dice.pick(['web', 'web', 'agent', 'seed']);
    if ((await this.read(part))?.previousSpec === undefined) return;
    this.deps.journal.note(`the user rolls back ${part}`);
    await this.#change(part, (spec) => spec, UpdateServiceRequest_Rollback.PREVIOUS);
  }

  async writeSecret(): Promise<void> {
    this.deps.journal.note('the user changes the secret');
    this.shop.secretId = await putSecret(this.deps.swarm, STACK_SECRET, `right:${++this.#secrets}`);
  }

  /** Drains another node. */
  async drain(): Promise<void> {
    const { swarm, dice, journal } = this.deps;
    if (this.#drained !== undefined) await this.#changeNode(this.#drained, activatedNode);
    this.#drained = dice.pick((await swarm.call((control) => control.listNodes({}, CALL))).nodes).id;
    const drained = dice.pick([drainedNode, safelyDrainedNode]);
    journal.note(`the user drains ${this.#drained}${drained === drainedNode ? '' : ' safely'}`);
    await this.#changeNode(this.#drained, drained);
  }

  async read(part: Part): Promise<Service | undefined> {
    const filters = { names: [`shop_${part}`] };
    return (await this.deps.swarm.call((control) => control.listServices({ filters }, CALL))).services[0];
  }

  async #send(part: Part): Promise<void> {
    const spec = specOf(this.shop, part);
    const { image, args } = containerOf(spec.task);
    this.deps.journal.note(`the user deploys ${part}: ${image} ${args.join()}`);
    if ((await this.read(part)) !== undefined) await this.#change(part, () => spec);
    else await this.deps.swarm.call((control) => control.createService({ spec }, CALL));
  }

  async #change(
    part: Part,
    change: (spec: ServiceSpec) => ServiceSpec,
    rollback?: UpdateServiceRequest_Rollback,
  ): Promise<void> {
    await changeService(this.deps.swarm, `shop_${part}`, change, rollback);
  }

  #changeNode(nodeId: string, change: (spec: NodeSpec) => NodeSpec): Promise<unknown> {
    return this.deps.swarm.call(async (control) => {
      const { spec, meta } = (await control.getNode({ nodeId }, CALL)).node ?? {};
      return control.updateNode({ nodeId, nodeVersion: meta?.version, spec: spec && change(spec) }, CALL);
    });
  }
}
