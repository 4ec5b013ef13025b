import { create } from '@bufbuild/protobuf';

import {
  AnnotationsSchema,
  ClusterSpecSchema,
  UpdateServiceRequest_Rollback,
  withLabels,
  type Finding,
  type Service,
  type ServiceSpec,
} from '../../../src/api/index.js';
import { errorText, NEVER } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { HOLD_LABEL } from '../../../src/features/automation/model/index.js';
import { dismiss } from '../../../src/features/findings/manager/index.js';
import { parseLossIds } from '../../../src/specs/losses.js';
import { specOf, STACK_LABELS, STACK_SECRET, type App } from './apps.js';
import type { Knowledge } from './knowledge.js';
import type { Swarm } from './swarm.js';
import { containerOf, textOf, versionOf, type Version } from './versions.js';

const CALL = { signal: NEVER };
const { NONE, PREVIOUS } = UpdateServiceRequest_Rollback;

/** What the user writes about a service. Its data come from the secret. */
export type Intent = Omit<Version, 'data'>;

/** Sends what the docker CLI and swarmctl would send, and notes it in the knowledge. */
export class Commands {
  readonly #secretIds = new Map<string, string>();

  constructor(
    private readonly swarm: Swarm,
    private readonly known: Knowledge,
  ) {}

  /** One service of `docker stack deploy`, or `docker service create`: the whole spec comes from the user. */
  async deploy(app: App, intent: Intent): Promise<void> {
    const secrets = [...this.#secretIds].filter(([name]) => name === app.secret);
    const spec = specOf(
      app,
      intent,
      secrets.map(([secretName, secretId]) => ({ secretName, secretId })),
    );
    await this.#ask('deploys', app, intent, async () => {
      if (this.known.services.has(app.name)) return changeService(this.swarm, app.name, () => spec);
      return (await this.swarm.call((control) => control.createService({ spec }, CALL))).service;
    });
  }

  /** `docker service update`: labels and secrets go back as they were read. */
  async update(app: App, intent: Intent): Promise<void> {
    const change = (spec: ServiceSpec): ServiceSpec => ({
      ...spec,
      task: specOf(app, intent, containerOf(spec.task).secrets).task,
    });
    await this.#ask('updates', app, intent, () => changeService(this.swarm, app.name, change));
  }

  /** The user looks up where that leads, because an update that is repeated or unfinished keeps the previous spec. */
  async rollBack(app: App): Promise<void> {
    const { services } = await this.swarm.call((control) =>
      control.listServices({ filters: { names: [app.name] } }, CALL),
    );
    const expected = versionOf(services[0]?.previousSpec?.task, () => '');
    await this.#ask('rolls back', app, expected, () => changeService(this.swarm, app.name, (spec) => spec, PREVIOUS));
  }

  async runNow(app: App): Promise<void> {
    this.known.journal.note(`the user runs ${app.name}`);
    await changeService(this.swarm, app.name, (spec) => withLabels(spec, { 'com.swarmkit.cron.run': 'now' }));
  }

  async writeSecret(name: string, data: string): Promise<void> {
    this.known.journal.note(`the user writes ${data} into ${name}`);
    const id = await putSecret(this.swarm, name, data);
    this.#secretIds.set(name, id);
    this.known.askedForData(name, id, data);
  }

  async holdOrRelease(): Promise<void> {
    const { journal, holds, isHeld } = this.known;
    journal.note(`the user ${isHeld ? 'releases' : 'holds'}`);
    const labels = isHeld ? {} : { [HOLD_LABEL]: new Date(this.swarm.clock.nowMs()).toISOString() };
    // The swarm may act before it has answered a release.
    for (const hold of holds) hold.untilMs = Math.min(hold.untilMs, journal.nowMs);
    await this.swarm.call(async (control) => {
      const {
        id = '',
        meta,
        spec: old = create(ClusterSpecSchema),
      } = (await control.listClusters({}, CALL)).clusters[0] ?? {};
      const spec = { ...old, annotations: create(AnnotationsSchema, { name: 'default', labels }) };
      await control.updateCluster({ clusterId: id, clusterVersion: meta?.version, spec }, CALL);
    });
    if (!isHeld) holds.push({ fromMs: journal.nowMs, untilMs: Infinity });
  }

  async dismiss(finding: Finding): Promise<void> {
    const { journal, dismissedMs } = this.known;
    journal.note(`the user dismisses ${finding.id} (${finding.code})`);
    dismissedMs.set(finding.id, journal.nowMs);
    await this.swarm.call((control) => dismiss(control, [finding], finding.id, CALL));
  }

  async #ask(verb: string, app: App, intent: Intent, send: () => Promise<Service | undefined>): Promise<void> {
    const { known } = this;
    known.sending = { name: app.name, image: intent.image };
    const stored = versionOf((await send())?.spec?.task, (id) => known.dataById.get(id) ?? '');
    known.sending = undefined;
    known.journal.note(`the user ${verb} ${app.name}: ${textOf({ ...intent, data: stored.data })}`);
    known.askedFor(app, intent, stored);
  }
}

/** Returns the id that the secret has now. */
export function putSecret(swarm: Swarm, name: string, data: string): Promise<string> {
  const labels = { ...(name === STACK_SECRET && STACK_LABELS), 'com.swarmkit.versions': '2' };
  const spec = { annotations: { name, labels }, data: new TextEncoder().encode(data) };
  return swarm.call(async (control) => {
    const find = async () => (await control.listSecrets({ filters: { names: [name] } }, CALL)).secrets[0];
    const old = await find();
    if (old === undefined) await control.createSecret({ spec }, CALL);
    else await control.updateSecret({ secretId: old.id, secretVersion: old.meta?.version, spec }, CALL);
    return (await find())?.id ?? '';
  });
}

export function changeService(
  swarm: Swarm,
  name: string,
  change: (spec: ServiceSpec) => ServiceSpec,
  rollback = NONE,
): Promise<Service | undefined> {
  return swarm.call((control) => {
    const attempt = async (lose: string[] = []): Promise<Service | undefined> => {
      const [old] = (await control.listServices({ filters: { names: [name] } }, CALL)).services;
      if (old?.spec === undefined) throw new Error(`${name} is gone`);
      const request = { serviceId: old.id, serviceVersion: old.meta?.version, spec: change(old.spec), rollback };
      return (await control.updateService({ ...request, lose }, CALL)).service;
    };
    // The service may roll itself back between the two calls.
    return attempt().catch((error: unknown) => {
      // This user insists on a constraint that no node meets.
      const lose = parseLossIds(printedIds(errorText(error)));
      if (lose.length === 0 && errorText(error) !== 'update out of sequence') throw error;
      return attempt(lose);
    });
  });
}
