import { Option } from 'commander';

import { RebalanceResponseSchema, type RebalanceResponse } from '../../../api/index.js';
import { counted, errorText, printable, SwarmError, toSwarmError } from '../../../base/index.js';
import { planText, shownPlan, withoutTemplate } from '../../../features/explain/manager/index.js';
import { resolveService } from '../../../features/resolve.js';
import { planJson } from '../pages/plan-json.js';
import type { Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import type { ServiceFlags } from '../service/flags.js';
import { createOptions, serviceOptions, showValuesOption, updateOptions } from '../service/options.js';
import { lookUpReferences, withEnvironment } from '../service/references.js';
import { readSpecFile } from '../service/spec-file.js';
import { newServiceSpec, withFlags } from '../service/spec.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseCount } from '../values/amounts.js';

interface PlanFlags extends ServiceFlags {
  readonly file?: string;
  readonly rollback?: boolean;
  readonly showValues?: boolean;
}

interface RebalanceFlags {
  readonly all?: boolean;
  readonly budget?: string;
  readonly plan?: boolean;
}

/** Adds `service plan` and `service rebalance`. */
export function addPlanCommands(noun: Noun): void {
  noun.command<PlanFlags>(
    {
      usage: 'plan [service]',
      description: 'Show what an update (or without a service: a create) would change, and where tasks would go',
      options: [
        new Option(
          '-f, --file <path>',
          'spec in JSON, from inspect --json or docker service inspect; flags are added to it',
        ),
        new Option('--rollback', 'plan a rollback to the previous spec'),
        showValuesOption(),
        ...serviceOptions(),
        ...createOptions(),
        ...updateOptions(),
      ],
    },
    (session, [given], flags) => plan(session, given, flags),
  );
  noun.command<RebalanceFlags>(
    {
      usage: 'rebalance [services...]',
      description: 'Move tasks until they are spread evenly over the nodes',
      options: [
        new Option('--all', 'all replicated services'),
        new Option('--budget <count>', 'tasks of one service to move at a time (default: its update parallelism)'),
        new Option('--plan', 'only show the moves'),
      ],
    },
    rebalance,
  );
}

async function plan(session: Session, given: string | undefined, changes: PlanFlags): Promise<void> {
  const flags = await withEnvironment(session, changes);
  if (changes.rollback === true && given === undefined) throw new UsageError('--rollback: name the service');
  if (given === undefined && changes.file === undefined && changes.name === undefined) {
    throw new UsageError('service plan: name a service, or give --name and --image of a new one');
  }
  const service = given === undefined ? undefined : await resolveService(session, given);
  const present = changes.file === undefined ? service?.spec : await readSpecFile(session, changes.file, service?.spec);
  const references = await lookUpReferences(session, flags);
  const spec = present === undefined ? newServiceSpec(flags, references) : withFlags(present, flags, references);
  const request = { serviceId: service?.id ?? '', spec, rollback: changes.rollback === true };
  const answer = await session.explain.planService(request, session.call).catch(async (error: unknown) => {
    if (given === undefined && changes.file !== undefined)
      await session.report.note('planned as a new service; for an update, write: service plan SERVICE --file FILE');
    const text = changes.showValues === true ? errorText(error) : withoutTemplate(errorText(error));
    throw text === errorText(error) ? error : new SwarmError(toSwarmError(error).code, text);
  });
  const shown = shownPlan(answer, changes.showValues);
  await session.print(session.flags.json ? renderJson(planJson(shown)) : planText(shown));
}

async function rebalance(session: Session, given: readonly string[], flags: RebalanceFlags): Promise<void> {
  if ((flags.all === true) === given.length > 0) throw new UsageError('service rebalance: name services, or use --all');
  const budget = flags.budget === undefined ? 0n : parseCount('--budget', flags.budget);
  const serviceIds: string[] = [];
  for (const name of given) serviceIds.push((await resolveService(session, name)).id);
  const dryRun = flags.plan === true;
  const request = { serviceIds, all: flags.all === true, budget, dryRun };
  const answer = await session.explain.rebalance(request, session.call);
  await session.printObject(RebalanceResponseSchema, answer, async () => session.hinted(rebalanceText(answer, dryRun)));
}

function rebalanceText({ moves, more, notes }: RebalanceResponse, dryRun: boolean): string {
  const lines = moves.map(
    ({ serviceName, slot, fromHostname, fromNodeId, toHostname, toNodeId }) =>
      `${serviceName}.${slot}: ${fromHostname || fromNodeId} -> ${toHostname || toNodeId}`,
  );
  if (more) lines.push('… and more');
  const many = counted(moves.length, 'move');
  if (moves.length === 0) lines.push('spread evenly: nothing to move');
  else lines.push(dryRun ? `${many}, not begun` : `${many} begun; see swarmctl task ls`);
  return [...lines, ...notes].map(printable).join('\n');
}
