import {
  create,
  DeployedService_Change,
  DeployedServiceSchema,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  isJob,
  nameOf,
  timestampFromMs,
  type DeployedService,
  type Service,
} from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import type { WriteTransaction } from '../../../../store/index.js';
import { deploymentsOf, putDeployment, removeDeployment, revisionsOf } from '../../model/index.js';
import { digestOf } from './stack-deployments.js';
import type { StackView } from './stack-plan.js';
import { recordIn, recordResource, type Member, type StackRecord } from './stack-record.js';
import { wayBackOf } from './stack-restore.js';

/** Records that stay besides the last one of each revision. */
const NEWEST_KEPT = 10;

/** Old records to remove in one transaction, which has other changes too. */
const REMOVALS_MAX = 50;

const { CREATED, UPDATED, REPEATED, UNCHANGED, REMOVED } = DeployedService_Change;

export function deployedService(service: Service, change: DeployedService_Change): DeployedService {
  return create(DeployedServiceSchema, {
    name: nameOf(service),
    serviceId: service.id,
    change,
    digest: digestOf(service),
    specVersion: service.specVersion?.index ?? 0n,
    isJob: isJob(service),
  });
}

/** Gives the latest series of single changes the same record that a whole deployment has. Call it before it is noted. */
export function recordSeries(tx: WriteTransaction, random: Random, stack: string, view: StackView): void {
  const { record, revisions, services } = view;
  const { number } = record.last;
  const newest = deploymentsOf(tx, stack).at(-1);
  // Whole deployments have their record from the start.
  if (record.lastMs === 0 || (newest !== undefined && newest.number > number)) return;
  const known = newest?.number === number ? newest : undefined;
  const listed = new Set(known?.services.map(({ name }) => name));
  const added = record.members.filter(({ name, updatedIn }) => updatedIn === number && !listed.has(name));
  if (added.length === 0) return;
  const present = new Map(services.map((service) => [nameOf(service), service]));
  const before = new Map(recordIn(recordResource(tx, stack)).members.map((member) => [member.name, member]));
  const members = added.map((member) => {
    const service = present.get(member.name);
    const [serviceId = ''] = before.get(member.name)?.version.split(' ') ?? [];
    return service === undefined
      ? create(DeployedServiceSchema, { name: member.name, serviceId, change: REMOVED })
      : deployedService(service, changeOf(member, service));
  });
  const { wayBack, wayBackPrunes } = known ?? wayBackOf(tx, revisions, services);
  const deployment = create(DeploymentSchema, {
    stack,
    number,
    origin: originOf(record),
    startedAt: known?.startedAt ?? timestampFromMs(added.reduce((ms, one) => Math.min(ms, one.updatedMs), Infinity)),
    state: Deployment_State.RUNNING,
    wayBack,
    wayBackPrunes,
    services: [...(known?.services ?? []), ...members].sort((a, b) => (a.name < b.name ? -1 : 1)),
  });
  putDeployment(tx, random, deployment);
}

function changeOf({ changedIn, updatedIn }: Member, service: Service): DeployedService_Change {
  if (changedIn.number !== updatedIn) return isJob(service) ? REPEATED : UNCHANGED;
  return service.previousSpec === undefined && service.updateStatus === undefined ? CREATED : UPDATED;
}

function originOf({ last, wentBack }: StackRecord): Deployment_Origin {
  if (last.by === 'person') return Deployment_Origin.UPDATES;
  if (last.by === 'data') return Deployment_Origin.NEW_DATA;
  return wentBack?.deployment === last.number ? Deployment_Origin.AUTOMATIC_ROLLBACK : Deployment_Origin.ROLLBACK;
}

/** Notes the revision that the stack's last deployment has led to. */
export function noteRevision(tx: WriteTransaction, random: Random, stack: string, revision: number): void {
  const newest = deploymentsOf(tx, stack).at(-1);
  if (newest?.revision === 0) putDeployment(tx, random, { ...newest, revision });
}

/** The last deployment by swarmctl always stays: because of it, the stack has revisions without a label. */
export function trimDeployments(tx: WriteTransaction, stack: string): void {
  const deployments = deploymentsOf(tx, stack);
  const kept = new Set([
    ...deployments.slice(-NEWEST_KEPT),
    ...revisionsOf(tx, stack).map(({ number }) => deployments.findLast(({ revision }) => revision === number)),
    deployments.findLast(({ origin }) => origin === Deployment_Origin.DEPLOY),
  ]);
  for (const old of deployments.filter((one) => !kept.has(one)).slice(0, REMOVALS_MAX)) removeDeployment(tx, old);
}
