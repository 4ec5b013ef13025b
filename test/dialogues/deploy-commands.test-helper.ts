import { Option } from 'commander';

import {
  create,
  DeclaredStackSchema,
  Mount_Type,
  NAMESPACE_LABEL,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  StackItemSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type StackItem,
} from '../../src/api/index.js';
import { swarmctlProgram } from '../../src/cli/swarmctl/commands.js';
import { loseOption, nameLosses } from '../../src/cli/swarmctl/losses.js';
import type { Program, World } from '../../src/cli/swarmctl/program.js';
import { WAIT_OPTIONS } from '../../src/cli/swarmctl/service/options.js';
import type { DeployFlags } from '../../src/cli/swarmctl/stack/deploy.js';
import { followStack } from '../../src/cli/swarmctl/stack/follow-stack.js';
import { showPlan } from '../../src/cli/swarmctl/stack/show-plan.js';
import { submitAgreed } from '../../src/cli/swarmctl/stack/submit.js';
import { planDeployment } from '../../src/features/deployments/client/index.js';
import { newOrder } from '../../src/features/deployments/client/submit.js';
import { lossesOfPlan } from '../../src/features/deployments/manager/index.js';
import { VERSIONS_LABEL } from '../../src/features/secret-versions/model/labels.js';
import { STACK_ON_FAILURE_LABEL } from '../../src/features/stacks/model/index.js';
import { AFTER_LABEL } from '../../src/features/start-order/model/index.js';
import { lossIds } from '../../src/specs/losses.js';

/** The file of a stack, initially that of `shop`. A dialogue has no docker command, so it writes the specs itself. */
export class DialogueStack {
  readonly #files = new Map<string, Map<string, StackItem>>();
  /** The stack that `declare` and `deploy` are about. */
  name = 'shop';

  get #items(): Map<string, StackItem> {
    const items = this.#files.get(this.name) ?? new Map<string, StackItem>();
    this.#files.set(this.name, items);
    return items;
  }

  /** `web web:2 replicas=2 after=migrate healthy`. A name alone takes the service out of the file. */
  declare([name = '', image, ...words]: readonly string[]): void {
    if (image === undefined) return void this.#items.delete(name);
    const given = new Map(words.map((word) => word.split(/=(.*)/)).map(([key = '', value]) => [key, value] as const));
    this.#items.set(name, serviceItem(this.name, name, image, given));
    const data = given.get('key');
    if (data === undefined) return;
    const annotations = { name: `${this.name}_key`, labels: { [NAMESPACE_LABEL]: this.name, [VERSIONS_LABEL]: '3' } };
    const value = { annotations, data: new TextEncoder().encode(data) };
    this.#items.set('secret', create(StackItemSchema, { object: { case: 'secret', value } }));
  }

  /** swarmctl with the command `deploy`, which continues where `stack deploy` has read its project. */
  program(world: World): Program {
    const program = swarmctlProgram(world);
    const options = [
      ...WAIT_OPTIONS(),
      new Option('--prune'),
      new Option('--replace-running'),
      new Option('--plan'),
      loseOption(),
    ];
    program.command<DeployFlags>({ usage: 'deploy', description: '', options }, async (session, _args, flags) => {
      const declared = create(DeclaredStackSchema, { items: [...this.#items.values()], prune: flags.prune === true });
      const plan = () => planDeployment(session, { stack: this.name, declared, claims: {} }, world.files.random);
      if (flags.plan === true) return showPlan(session, this.name, (await plan()).plan);
      const agree = async () => {
        const planned = await plan();
        const losses = lossesOfPlan(planned.plan);
        if (lossIds(losses).length > 0) await session.report.warnOfLosses(losses);
        return { planned, lose: await nameLosses(session, losses, flags) };
      };
      const sent = await submitAgreed(session, {
        stack: this.name,
        order: await newOrder(session, world),
        flags,
        agree,
      });
      if (flags.detach !== true) await followStack(session, sent);
    });
    return program;
  }
}

function serviceItem(
  stack: string,
  name: string,
  image: string,
  given: ReadonlyMap<string, string | undefined>,
): StackItem {
  const labels = Object.entries({
    [NAMESPACE_LABEL]: stack,
    [AFTER_LABEL]: given.get('after'),
    [STACK_ON_FAILURE_LABEL]: given.has('pauses') ? 'pause' : undefined,
    ...Object.fromEntries([...given].filter(([key]) => key.includes('.'))),
  }).flatMap(([key, value]) => (value === undefined ? [] : [[key, value] as const]));
  const secret = { secretName: `${stack}_key`, target: { case: 'file', value: { name: 'key' } } } as const;
  const [source, target = '/data'] = given.get('volume')?.split(':') ?? [];
  const options = given.has('external') ? { volumeOptions: {} } : {};
  const container = {
    image,
    mounts: source === undefined ? [] : [{ type: Mount_Type.VOLUME, source, target, ...options }],
    secrets: given.has('key') ? [secret] : [],
    labels: given.has('patient') ? { 'com.swarmkit.first-start': 'patient' } : {},
    ...(given.has('healthy') ? { healthcheck: { test: ['CMD', 'true'] } } : {}),
  };
  const isOnce = given.has('job') || given.has('once');
  const update = {
    parallelism: 1n,
    order: given.has('start-first') ? UpdateConfig_UpdateOrder.START_FIRST : UpdateConfig_UpdateOrder.STOP_FIRST,
    failureAction: given.has('goes-back') ? UpdateConfig_FailureAction.ROLLBACK : UpdateConfig_FailureAction.PAUSE,
  };
  const value = create(ServiceSpecSchema, {
    annotations: { name: `${stack}_${name}`, labels: Object.fromEntries(labels) },
    task: {
      runtime: { case: 'container', value: container },
      placement: {
        constraints: [
          ...(given.has('on') ? [`node.hostname==${given.get('on')}`] : []),
          ...(given.has('zone') ? [`node.labels.zone==${given.get('zone')}`] : []),
        ],
        maxReplicas: BigInt(given.get('per-node') ?? 0),
      },
      ...(isOnce ? { restart: { condition: RestartPolicy_RestartCondition.NONE } } : {}),
    },
    ...(given.has('port')
      ? { endpoint: { ports: [{ targetPort: 80, publishedPort: Number(given.get('port')) }] } }
      : {}),
    ...(given.has('job')
      ? { mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } } as const }
      : { mode: { case: 'replicated', value: { replicas: BigInt(given.get('replicas') ?? 1) } } as const, update }),
  });
  return create(StackItemSchema, { object: { case: 'service', value } });
}
