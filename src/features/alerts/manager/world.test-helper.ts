import { onTestFinished } from 'vitest';

import { Control, type Finding } from '../../../api/index.js';
import { remedy, SILENT_LOGGER } from '../../../base/index.js';
import { TestWorld, type CommandResult } from '../../../cli/swarmctl/world.test-helper.js';
import { LONE_LEADER_STATUS } from '../../../consensus/group/index.js';
import { createClient } from '../../../rpc/index.js';
import { SeededRandom } from '../../../sim/index.js';
import { SimWeb } from '../../../sim/web.js';
import { isPreview } from '../../previews/model/records.js';
import { Alerts, type AlertsDeps } from './alerts.js';

export const HOOK = 'https://ann:MARKER@hooks.example.org/MARKER?key=MARKER';

export function problem(id: string, fields: Partial<Finding> = {}): Finding {
  const texts = { what: `${id} does not run`, why: 'exit code 1', ...remedy('fix it') };
  return { id, severity: 'critical', code: 'service-down', subject: id, ...texts, sinceMs: 0, ...fields };
}

/** The alerts in a JSON message, such as `firing service:web`. */
export function statesIn(body: string): readonly string[] {
  const { alerts } = JSON.parse(body) as { alerts: readonly { state: string; id: string }[] };
  return alerts.map(({ state, id }) => `${state} ${id}`);
}

/** A lone manager whose findings the test sets. */
export class AlertWorld extends TestWorld {
  readonly receivers = new SimWeb();
  readonly alerts: Alerts;
  findings: readonly Finding[] | Error = [];
  listings = 0;
  isLogStuck = false;

  constructor() {
    super();
    this.alerts = new Alerts({
      ...({} as Pick<AlertsDeps, 'network' | 'identity'>),
      store: this.store,
      clock: this.clock,
      random: new SeededRandom(3),
      log: SILENT_LOGGER,
      nodeId: 'node1',
      clusterId: 'cluster1',
      group: { status: () => LONE_LEADER_STATUS },
      isPreview,
      poster: this.receivers.posterOf('m1'),
      control: () => ({
        ...createClient(Control, this.connect()),
        ...(this.isLogStuck ? { updateResource: () => Promise.withResolvers<never>().promise } : {}),
      }),
      findings: async () => {
        this.listings++;
        if (this.findings instanceof Error) throw this.findings;
        return [...this.findings, ...this.alerts.findings()];
      },
    });
    this.extraServices = this.alerts.services();
    const running = this.alerts.run(this.interrupt.signal);
    onTestFinished(() => {
      this.interrupt.abort();
      return running;
    });
  }

  add(nameAndFlags = 'ops', file: string | Uint8Array = HOOK): Promise<CommandResult> {
    this.terminal.files.set('hook', file);
    return this.run(`alert add ${nameAndFlags} --url-file hook`);
  }

  /** Lets time pass with these findings, and returns the bodies that were delivered meanwhile. */
  async bodies(seconds: number, findings = this.findings): Promise<readonly string[]> {
    const before = this.receivers.posts.length;
    this.findings = findings;
    await this.clock.advance(seconds * 1000);
    return this.receivers.posts.slice(before).flatMap(({ status, body }) => (status === 200 ? [body] : []));
  }

  /** As {@link bodies}, with one line for each message. */
  async pass(seconds: number, findings = this.findings): Promise<readonly string[]> {
    return (await this.bodies(seconds, findings)).map((body) => statesIn(body).join(', '));
  }
}

export async function withTarget(flags = ''): Promise<AlertWorld> {
  const world = new AlertWorld();
  await world.add(`ops ${flags}`);
  await world.pass(1);
  return world;
}
