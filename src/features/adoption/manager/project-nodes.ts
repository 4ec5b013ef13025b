import type { MessageInitShape } from '@bufbuild/protobuf';

import { create, ProjectOrderSchema, type ProjectReport } from '../../../api/index.js';
import { MINUTE_MS, newId, refusal, type Clock, type Random } from '../../../base/index.js';
import { AwaitedReports, type AgentRequests } from '../../../manager/agent-requests/index.js';
import type { Store } from '../../../store/index.js';
import { nodeName } from '../../data/manager/index.js';

/**
 * How long a node may take to answer. It is long, because containers stop one after the other, and each may use its
 * whole grace period.
 */
const REQUEST_TIMEOUT_MS = 15 * MINUTE_MS;

export interface ProjectNodeDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly agents: AgentRequests;
}

type Action = NonNullable<MessageInitShape<typeof ProjectOrderSchema>['action']>;

/** Sends requests about Compose projects to their nodes. Errors name the node. */
export class ProjectNodes {
  readonly reports = new AwaitedReports<ProjectReport | undefined>();

  constructor(private readonly deps: ProjectNodeDeps) {}

  async ask(
    { nodeId, stack = '' }: { readonly nodeId: string; readonly stack?: string },
    action: Action,
    signal: AbortSignal,
  ): Promise<ProjectReport> {
    const { store, clock, random, agents } = this.deps;
    const name = store.view((tx) => nodeName(tx, nodeId));
    const listener = agents.listener(nodeId, 'takesProjects');
    if (listener === undefined) throw refusal(`node ${name} is not connected, or runs stock Docker`);
    const value = create(ProjectOrderSchema, { id: newId(random), action, stack });
    const question = {
      id: value.id,
      request: { case: 'projectOrder', value },
      timeoutMs: REQUEST_TIMEOUT_MS,
      canStillCome: () => agents.listener(nodeId, 'takesProjects') === listener,
    } as const;
    const report = await this.reports.ask(listener, question, clock, signal);
    if (report === undefined) throw refusal(`node ${name} has not answered`);
    if (report.error !== '') throw refusal(`node ${name}: ${report.error}`);
    return report;
  }
}
