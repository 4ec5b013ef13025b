// The button that lets a stack continue on its standby copies, after the loss of its node.
import { explainStockLeader, msFromTimestamp, noticeLine, type PlanRestoreResponse } from '../api/index.js';
import { argv, commandLine, listOf, refusal } from '../base/index.js';
import { checkVersion, type ActionContext } from './action-context.js';
import { callOf, type Manager } from './manager.js';
import type { Action, Plan } from './model/details.js';
import { withSocket } from './model/text.js';

/** The leader waits for nodes, and the standby's node looks at every file. */
const PLANNING_TIMEOUT_MS = 180_000;

type Failover = Extract<Action, { readonly kind: 'fail-over' }>;

export async function planFailover({ stack }: Failover, context: ActionContext): Promise<Plan> {
  const plan = await askLeader(stack, context);
  const arrivals = (plan.restore?.volumes ?? []).map(({ place, nodeName, standbyAt, snapshot }) => {
    const time = new Date(standbyAt ? msFromTimestamp(standbyAt) : (snapshot?.time ?? 0)).toISOString().slice(0, 19);
    return `${place?.volume} on ${nodeName} gets its ${standbyAt ? 'standby copy' : 'backup'} of ${time.replace('T', ' ')} UTC`;
  });
  return {
    title: `Continue ${stack} on another node`,
    command: commandOf(stack, context),
    steps: [...arrivals, `these services start there: ${listOf(plan.services, Infinity)}`, 'no files are deleted'],
    warnings: [...plan.notices.map(noticeLine), ...plan.losses.map(({ text }) => text)],
    version: versionOf(plan),
  };
}

export async function failOver({ stack }: Failover, version: string, context: ActionContext<Manager>): Promise<void> {
  const plan = await askLeader(stack, context);
  checkVersion(versionOf(plan), version);
  const volumes = (plan.restore?.volumes ?? []).flatMap(({ place }) => place?.volume ?? []);
  await context.manager.restores.startRestore({ plan: plan.restore, volumes }, callOf(context));
}

/** A volume starts empty only by the command, which has a flag for that. */
async function askLeader(stack: string, context: ActionContext<Manager>): Promise<PlanRestoreResponse> {
  const { manager, signal } = context;
  const plan = await manager.restores
    .planRestore({ stack }, { signal, timeoutMs: PLANNING_TIMEOUT_MS })
    .catch(explainStockLeader('restore volumes'));
  const volumes = plan.restore?.volumes ?? [];
  if (volumes.length === 0) throw refusal(`stack ${stack} has lost no volume`);
  const lacking = volumes.flatMap(({ place, lack }) => (lack === '' ? [] : (place?.volume ?? [])));
  if (lacking.length === 0) return plan;
  throw refusal(
    `no standby copy or backup has ${listOf(lacking)}: to continue without, run ${commandOf(stack, context)}`,
  );
}

function commandOf(stack: string, { socket }: ActionContext<Manager>): string {
  return commandLine(argv`swarmctl data restore --stack ${stack}`, withSocket('swarmctl', socket));
}

function versionOf({ restore }: PlanRestoreResponse): string {
  return (restore?.volumes ?? [])
    .map(({ place, standbyAt, snapshot }) => `${place?.nodeId} ${snapshot?.id ?? msFromTimestamp(standbyAt)}`)
    .join();
}
