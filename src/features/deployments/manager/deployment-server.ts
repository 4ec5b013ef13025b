import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  DeclaredStackSchema,
  DeployedService_Change,
  Deployment_Origin,
  Deployments,
  encodedLength,
  isJob,
  nameOf,
  type AcceptanceSchema,
  type DeclaredStack,
  type Deployment,
  type DeploymentOrder,
  type DeployStackRequest,
  type RollbackStackRequest,
  type StackItem,
  type StackPlan,
  type StoreSnapshot,
} from '../../../api/index.js';
import { invalid, orAborted, Pace, WakeUp, type Component } from '../../../base/index.js';
import { checkSecretDriver, type ControlContext } from '../../../manager/control-api/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import {
  by,
  isTooLarge,
  runReconciler,
  type ReadTransaction,
  type Store,
  type WriteTransaction,
} from '../../../store/index.js';
import {
  deployedService,
  digestOf,
  finishWriting,
  servicesIn,
  startWriting,
  type Automation,
} from '../../automation/manager/index.js';
import { deploymentsOf, isInTheWay, putDeployment, servicesOfStack } from '../model/index.js';
import type { Rehearsal, Rehearse } from './deps.js';
import { itemsToWrite, removalOf, undeclared } from './items.js';
import { checkTakeOver } from './left-waiting.js';
import { splitIntoParts, storePart, writeItems } from './parts.js';
import { planStack, refusalOf, type StackWish } from './plan-stack.js';
import { DeploymentWatch, type WatchDeps } from './watch.js';

/** Of all specs, secrets and configs of one deployment, which the leader holds in memory twice. */
const STACK_BYTES_MAX = 64 * 2 ** 20;

/** Of what a client says about itself. Every record keeps it. */
const ORDER_TEXT_MAX = 200;

const { CREATED, UPDATED, UNCHANGED } = DeployedService_Change;

type Acceptance = MessageInitShape<typeof AcceptanceSchema>;

export interface DeploymentDeps extends Omit<WatchDeps, 'arriving'>, Pick<ControlContext, 'secretDrivers'> {
  readonly store: Store & { save(): StoreSnapshot };
  readonly automation: Automation;
  readonly rehearse: (...given: [...Parameters<Rehearse>, AbortSignal]) => Promise<Rehearsal>;
  /** Resolves when this manager is the leader, and has all that was acknowledged before. */
  readonly readBarrier: (signal: AbortSignal) => Promise<unknown>;
}

/** The Deployments service, and the component that follows what it has accepted. */
export class DeploymentServer implements Component {
  readonly #deps: DeploymentDeps;
  readonly #arriving = new Set<string>();
  readonly #wakeUp = new WakeUp();

  constructor(deps: DeploymentDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'deployments' }) };
  }

  run(signal: AbortSignal): Promise<void> {
    const deps = { ...this.#deps, arriving: this.#arriving, wakeUp: this.#wakeUp };
    return runReconciler((tx) => new DeploymentWatch(deps, tx), deps, signal);
  }

  service(): BoundService {
    return bindService(Deployments, {
      planStack: async (requests, { signal }) => {
        const wish = await gathered(requests);
        await this.#deps.readBarrier(signal);
        return this.#plan(wish, signal);
      },
      deployStack: async (requests, { signal }) => this.#deploy(await gathered(requests), signal),
      rollbackStack: (request, { signal }) => this.#rollBack(request, signal),
    });
  }

  async #plan(wish: StackWish, signal: AbortSignal): Promise<StackPlan> {
    const { store, clock, permitsOf } = this.#deps;
    for (const { object } of wish.declared.items) {
      if (object.case !== 'secret') continue;
      const isNew = store.view((tx) => tx.find('secret', by.name(object.value.annotations?.name ?? ''))).length === 0;
      if (isNew) await checkSecretDriver(this.#deps, object.value, signal);
    }
    const rehearse: Rehearse = (swarm, successorOf) => this.#deps.rehearse(swarm, successorOf, signal);
    return planStack(store.save(), wish, { rehearse, permitsOf, pace: new Pace(clock, signal) });
  }

  async #deploy(request: DeployStackRequest & StackWish, signal: AbortSignal): Promise<Acceptance> {
    const { store, readBarrier } = this.#deps;
    const { stack, declared } = request;
    checkOrder(request.order);
    await readBarrier(signal);
    const known = store.view((tx) => this.#knownAnswer(tx, request));
    if (known !== undefined) return known;
    const refusal = refusalOf(await this.#plan(request, signal));
    if (refusal !== undefined) throw refusal;
    signal.throwIfAborted();
    try {
      return await this.#accept(request, Deployment_Origin.DEPLOY, signal, (tx, begun) =>
        this.#finish(tx, writeItems(tx, begun, itemsToWrite(tx, stack, declared), this.#deps)),
      );
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      return await this.#deployInParts(request, signal);
    }
  }

  async #deployInParts(request: DeployStackRequest & StackWish, signal: AbortSignal): Promise<Acceptance> {
    const { store, random } = this.#deps;
    const id = request.order?.id ?? '';
    const parts = store.view((tx) => splitIntoParts(tx, itemsToWrite(tx, request.stack, request.declared)));
    this.#arriving.add(id);
    try {
      for (const [at, items] of parts.entries()) {
        await orAborted(
          store.update((tx) => storePart(tx, random, { id, at, items })),
          signal,
        );
      }
      return await this.#accept(request, Deployment_Origin.DEPLOY, signal, (tx, begun) => {
        const deployment = { ...begun, parts: parts.length };
        putDeployment(tx, random, deployment);
        return deployment;
      });
    } finally {
      this.#arriving.delete(id);
      this.#wakeUp.notify();
    }
  }

  async #rollBack(request: RollbackStackRequest, signal: AbortSignal): Promise<Acceptance> {
    const { automation, permitsOf, readBarrier } = this.#deps;
    const { stack, user, revision, prune } = request;
    checkOrder(request.order);
    await readBarrier(signal);
    return this.#accept({ ...request, takeOver: true }, Deployment_Origin.ROLLBACK, signal, (tx, begun) => {
      permitsOf(tx, user, stack)?.rollback(revision);
      const before = new Map(servicesOfStack(tx, stack).map((service) => [service.id, digestOf(service)]));
      let pruned = begun;
      const target = automation.goBack(tx, stack, revision, (wanted) => {
        const kept = servicesIn(wanted).map(nameOf);
        const removed = prune ? undeclared(tx, stack, []).filter((name) => !kept.includes(name)) : [];
        pruned = writeItems(tx, begun, removed.map(removalOf), this.#deps);
      });
      const names = new Set(servicesIn(target).map(nameOf));
      // Jobs do not go back, so what came of their last run is no part of this.
      const services = servicesOfStack(tx, stack)
        .filter((service) => names.has(nameOf(service)) && !isJob(service))
        .map((service) => {
          const digest = before.get(service.id);
          return deployedService(
            service,
            digest === undefined ? CREATED : digest === digestOf(service) ? UNCHANGED : UPDATED,
          );
        });
      return this.#finish(tx, { ...pruned, services: [...pruned.services, ...services] });
    });
  }

  /** One transaction decides whether it is this deployment's turn, and writes it. */
  #accept(
    request: Turn,
    origin: Deployment_Origin,
    signal: AbortSignal,
    write: (tx: WriteTransaction, begun: Deployment) => Deployment,
  ): Promise<Acceptance> {
    const { store, random, clock } = this.#deps;
    const { stack, user, order } = request;
    const decided = store.update((tx): Acceptance => {
      const known = this.#knownAnswer(tx, request);
      if (known !== undefined) return known;
      if (request.declared !== undefined) checkTakeOver(tx, stack, request.declared);
      const begun = startWriting(tx, { stack, origin, user, order }, { random, nowMs: clock.nowMs() });
      return { outcome: { case: 'accepted', value: write(tx, begun) } };
    });
    return orAborted(decided, signal);
  }

  /** The answer to a repeated call, and to one whose turn has not come. */
  #knownAnswer(tx: ReadTransaction, { stack, user, order, takeOver }: Turn): Acceptance | undefined {
    this.#deps.permitsOf(tx, user, stack);
    const deployments = deploymentsOf(tx, stack);
    const own = deployments.find((deployment) => deployment.order?.id === order?.id);
    if (own !== undefined) return { outcome: { case: 'accepted', value: own } };
    const other = takeOver ? undefined : deployments.findLast(isInTheWay);
    return other && { outcome: { case: 'busy', value: other } };
  }

  #finish(tx: WriteTransaction, deployment: Deployment): Deployment {
    return finishWriting(tx, deployment, { random: this.#deps.random, nowMs: this.#deps.clock.nowMs() });
  }
}

type Turn = Pick<DeployStackRequest, 'stack' | 'user' | 'order' | 'takeOver' | 'declared'>;

/** The first message, with the items of all. */
async function gathered<T extends { readonly declared?: DeclaredStack | undefined }>(
  requests: AsyncIterable<T>,
): Promise<T & { readonly declared: DeclaredStack }> {
  let first: T | undefined;
  const items: StackItem[] = [];
  let bytes = 0;
  for await (const request of requests) {
    first ??= request;
    if (request.declared === undefined) continue;
    bytes += encodedLength(DeclaredStackSchema, request.declared);
    if (bytes > STACK_BYTES_MAX) {
      const text = `the services, secrets and configs of a stack may have ${STACK_BYTES_MAX / 2 ** 20} MiB: split it`;
      throw invalid(text);
    }
    for (const item of request.declared.items) items.push(item);
  }
  if (first?.declared === undefined) throw invalid('declared: must be in the first message');
  return { ...first, declared: { ...first.declared, items } };
}

function checkOrder(order: DeploymentOrder | undefined): void {
  if (!/^[a-z0-9]{1,64}$/.test(order?.id ?? '')) {
    throw invalid('order.id: must be 1 to 64 small letters and digits');
  }
  for (const field of ['account', 'commit'] as const) {
    const text = order?.[field] ?? '';
    if (text.length <= ORDER_TEXT_MAX && !/\p{Cc}/u.test(text)) continue;
    throw invalid(`order.${field}: must be one line of up to ${ORDER_TEXT_MAX} characters`);
  }
}
