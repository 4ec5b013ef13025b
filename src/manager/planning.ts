import { nameServerWarnings, type TaskSpec } from '../api/index.js';
import { featureLog, type Clock, type Component, type Logger, type Random, type Supervisor } from '../base/index.js';
import { ownerWarnings } from '../features/data/model/index.js';
import { checkServiceRequest, needsForecast } from '../features/deployments/manager/index.js';
import { ExplainServer, type ExplainDeps } from '../features/explain/manager/index.js';
import { labelWarnings } from '../features/labels/manager/index.js';
import { loginLosses } from '../features/logins/model/index.js';
import { Rebalancer } from '../features/rebalance/manager/index.js';
import { stockManagerWarnings } from '../features/labels/model/label-losses.js';
import { by, type Store } from '../store/index.js';
import { reviewService, type Automation, type ChangeContext } from './control-api/index.js';
import { Scheduler } from './scheduler/index.js';

export interface PlanningDeps extends Pick<ChangeContext, 'successorOf'> {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Returns what is wrong with the templates of a task, or undefined. */
  readonly checkTemplate?: (spec: TaskSpec) => string | undefined;
  /** Checks the labels for automation, as for a real change. */
  readonly automation?: Automation;
  readonly supervisor?: Supervisor | undefined;
  readonly networkProblemsOf?: ExplainDeps['networkProblemsOf'];
}

/** Components of the leader that decide where tasks run, and the service that explains it. */
export interface Planning {
  readonly components: readonly [scheduler: Component, rebalancer: Component];
  readonly explain: ExplainServer;
  readonly placement: Pick<Scheduler, 'obstacleOn' | 'trial'>;
}

/** Connects scheduler, rebalancer and the Explain service, which do not know each other. */
export function createPlanning(deps: PlanningDeps): Planning {
  const scheduler = new Scheduler(deps);
  const rebalancer = new Rebalancer({
    ...deps,
    log: featureLog(deps.supervisor, 'rebalance', deps.log),
    placement: scheduler,
  });
  const explain = new ExplainServer({
    store: deps.store,
    clock: deps.clock,
    scheduler,
    review: (tx, request) => reviewService(tx, deps, request),
    warningsOf: (spec) => [
      ...labelWarnings(spec),
      ...nameServerWarnings(spec),
      ...deps.store.view((tx) => ownerWarnings(tx, { id: '', spec })),
      ...deps.store.view((tx) => stockManagerWarnings(spec, tx.find('node', by.all()), loginLosses(tx, spec))),
    ],
    check: checkServiceRequest,
    needsForecast,
    mover: rebalancer,
    networkProblemsOf: deps.networkProblemsOf ?? (() => []),
  });
  return {
    components: [scheduler, rebalancer],
    explain,
    placement: { obstacleOn: scheduler.obstacleOn.bind(scheduler), trial: scheduler.trial.bind(scheduler) },
  };
}
