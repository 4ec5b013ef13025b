import { fileURLToPath } from 'node:url';

import type { FleetAnswer, FleetRequest, Protocol } from './agent-messages.js';
import { Child, type Usage } from '../harness/child.js';
import type { Manager } from './manager.js';
import type { NetworkNamespace } from '../harness/network-namespace.js';

const PROGRAM = fileURLToPath(new URL('agents.js', import.meta.url));

/** The agents are no part of the measurement, so they rarely collect garbage. */
const NODE_FLAGS = ['--min-semi-space-size=32', '--max-semi-space-size=32'];

/** A separate process with simulated agents. They connect to a manager like real ones. */
export class Fleet implements AsyncDisposable {
  private constructor(readonly child: Child) {}

  /** Resolves when all agents have a certificate and a session. */
  static async join(
    manager: Manager,
    agents: number,
    protocol: Protocol,
    logPath: string,
    namespace: NetworkNamespace,
  ): Promise<Fleet> {
    const fleet = new Fleet(
      await Child.start('agents', [process.execPath, ...NODE_FLAGS, PROGRAM], { namespace, logPath }),
    );
    await fleet.ask({ kind: 'join', addr: manager.addr, token: await manager.workerToken(), agents, protocol });
    manager.child.checkPriority();
    return fleet;
  }

  ask(request: FleetRequest): Promise<FleetAnswer> {
    return this.child.ask<FleetAnswer>(request);
  }

  usage(): Usage {
    return this.child.usage();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.child[Symbol.asyncDispose]();
  }
}
