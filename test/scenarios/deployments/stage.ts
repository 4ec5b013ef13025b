import { create } from '@bufbuild/protobuf';

import { UserSchema } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { putUser } from '../../../src/features/users/manager/records.js';
import { STACK } from '../mistakes/apps.js';
import type { Dice } from '../mistakes/dice.js';
import { Journal } from '../mistakes/journal.js';
import type { Swarm, SwarmOptions, Worker } from '../mistakes/swarm.js';
import type { Note } from '../harness/seed-run.test-helper.js';
import { CHECKS } from './checks.js';
import { Containers } from './containers.js';
import type { Facts } from './rules.js';
import { Shell } from './shell.js';
import { PORT, TAKEN_PORT, type Style } from './stack-file.js';
import { Witness } from './witness.js';

/** A swarm, the shell of its users, and all that the rules know. */
export class Stage {
  readonly swarm: Swarm;
  readonly shell: Shell;
  readonly facts: Facts;

  constructor(
    private readonly dice: Dice,
    style: Style,
    newSwarm: (options: Omit<SwarmOptions, 'seed'>) => Swarm,
    note?: Note,
  ) {
    const log = new Journal(() => this.swarm.clock, note, CHECKS);
    const [containers, witness] = [new Containers(log), new Witness(log)];
    this.swarm = newSwarm({ script: containers.script, watcher: witness, hasLimits: style.isLarge });
    this.shell = new Shell(style, { swarm: this.swarm, dice, log });
    this.facts = { log, containers, witness, commands: this.shell.commands };
  }

  /** Returns a node that may be lost. */
  async start(): Promise<Worker> {
    const { swarm } = this;
    await swarm.start();
    const worker = await swarm.addWorker();
    const user = create(UserSchema, {
      name: 'ci',
      role: 'deploy',
      grant: { stacks: [STACK], ports: [`${PORT}-${TAKEN_PORT}`] },
    });
    await swarm.call(() => swarm.store().update((tx) => putUser(tx, this.dice, user)));
    if (swarm.store().view((tx) => tx.count('network')) === 0) {
      const ingress = { annotations: { name: 'ingress' }, ingress: true };
      await swarm.call((control) => control.createNetwork({ spec: ingress }, { signal: NEVER }));
    }
    const spec = {
      annotations: { name: 'proxy' },
      task: { runtime: { case: 'container' as const, value: { image: 'proxy:0' } } },
      mode: { case: 'replicated' as const, value: { replicas: 0n } },
      endpoint: { ports: [{ publishedPort: TAKEN_PORT, targetPort: 80 }] },
    };
    await swarm.call((control) => control.createService({ spec }, { signal: NEVER }));
    await swarm.pass(1_000);
    return worker;
  }

  /** Returns whether the condition has come true in time. */
  async until(holds: () => boolean, limitMs: number): Promise<boolean> {
    let isLate = false;
    const timer = this.swarm.clock.setTimer(limitMs, () => (isLate = true));
    await this.swarm.clock.runUntil(() => isLate || holds(), limitMs + 1);
    timer.cancel();
    await this.swarm.pass(0);
    return holds();
  }
}
