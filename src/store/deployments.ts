import {
  DEPLOYMENT_KIND,
  deploymentResource,
  deploymentResourceName,
  deploymentsIn,
  stackOf,
  type Deployment,
  type Service,
} from '../api/index.js';
import type { Random } from '../base/index.js';
import { by } from './by.js';
import { putResource, removeResource } from './records.js';
import type { ReadTransaction, WriteTransaction } from './store.js';

const KIND = { name: DEPLOYMENT_KIND, description: 'Deployments of stacks, and how they ended' };

/** Oldest first. */
export function deploymentsOf(tx: ReadTransaction, stack: string): readonly Deployment[] {
  const found = deploymentsIn(tx.find('resource', by.namePrefix(deploymentResourceName(stack, ''))));
  return found.filter((deployment) => deployment.stack === stack);
}

export function allDeployments(tx: ReadTransaction): readonly Deployment[] {
  return deploymentsIn(tx.find('resource', by.resourceKind(DEPLOYMENT_KIND)));
}

export function servicesOfStack(tx: ReadTransaction, stack: string): readonly Service[] {
  return tx.find('service', by.all()).filter(({ spec }) => stackOf(spec) === stack);
}

export function removeDeployment(tx: WriteTransaction, { stack, number }: Deployment): void {
  removeResource(tx, deploymentResourceName(stack, number));
}

export function putDeployment(tx: WriteTransaction, random: Random, deployment: Deployment): void {
  putResource(tx, random, KIND, deploymentResource(deployment));
}
