import { setTimeout as delay } from 'node:timers/promises';

import { Lab } from '../lab/lab.js';
import type { Requirements } from '../runner/requirements.js';
import { SWARMD } from '../lab/swarmd.js';
import { installEarlier } from './builds.js';
import { startCluster } from './cluster.js';
import { HOST_SCENARIOS } from './host-scenarios.js';
import { PROGRAM_SCENARIOS } from './program-scenarios.js';
import type { Request } from './requests.js';
import type { Scenario } from './scenario.js';
import { SERVICE_SCENARIOS } from './service-scenarios.js';
import { Traffic, type Conditions } from './traffic.js';
import { UPGRADE_SCENARIOS } from './upgrade-scenarios.js';

export const SCENARIOS = [...SERVICE_SCENARIOS, ...PROGRAM_SCENARIOS, ...HOST_SCENARIOS, ...UPGRADE_SCENARIOS];
export const REQUIREMENTS: Requirements = { root: true, dockerd: true, netns: true, cli: true };
/** Source: SwarmKit. */
export const DEFAULT_HEARTBEAT = '5s';
const SLOW_HEARTBEAT = '30s';

export interface Result {
  /** The requests of which none may fail. */
  readonly counted: readonly Request[];
  readonly seconds: Readonly<Record<string, number>>;
  /** Steps and failures, with their times. */
  readonly history: string;
}

/** Runs scenarios one after another. They share a cluster until one of them leaves it broken. */
export class Runner {
  #lab: Lab | undefined;
  #traffic: Traffic | undefined;
  #isReusable = false;

  constructor(private readonly conditions: Conditions) {}

  /** Throws if the cluster does not converge. */
  async run(scenario: Scenario): Promise<Result> {
    const startsEarlier = scenario.startsEarlier === true;
    if (startsEarlier || !this.#isReusable) await this.dispose();
    this.#isReusable = false;
    const traffic = this.#traffic ?? (await this.#start(startsEarlier));
    const beganAtMs = Date.now();
    try {
      const usual = scenario.startsCold === true ? SLOW_HEARTBEAT : DEFAULT_HEARTBEAT;
      const heartbeat = scenario.losesNode === true ? this.conditions.heartbeat : usual;
      await traffic.cluster.docker.ok(['swarm', 'update', '--dispatcher-heartbeat', heartbeat]);
      await traffic.spread();
      const { fromMs, except, seconds = {} } = await scenario.run(traffic);
      await delay(this.conditions.aftermathMs);
      const counted = (await traffic.requestsSince(fromMs)).filter((request) => except?.(request) !== true);
      this.#isReusable = !startsEarlier;
      return { counted, seconds, history: traffic.history(beganAtMs) };
    } catch (cause) {
      throw new Error(`${(cause as Error).message}\n${traffic.history(beganAtMs)}`, { cause });
    }
  }

  /** The lab of the latest scenario, for its logs. */
  get lab(): Lab | undefined {
    return this.#lab;
  }

  async dispose(): Promise<void> {
    const [lab, traffic] = [this.#lab, this.#traffic];
    this.#lab = this.#traffic = undefined;
    traffic?.log.close();
    await lab?.dispose();
  }

  async #start(isEarlier: boolean): Promise<Traffic> {
    this.#lab = new Lab();
    const swarmd = isEarlier ? await installEarlier(this.#lab) : SWARMD;
    this.#traffic = new Traffic(await startCluster(this.#lab, [swarmd, swarmd, swarmd]), this.conditions);
    await this.#traffic.start();
    await this.#traffic.settle();
    return this.#traffic;
  }
}
