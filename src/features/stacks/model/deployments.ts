import { DeployedServiceSchema, type Deployment, type Service } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import {
  by,
  putResource,
  removeResource,
  resourceKind,
  type ReadTransaction,
  type WriteTransaction,
} from '../../../store/index.js';
import { DEPLOYMENT_KIND, deploymentResource, deploymentResourceName, deploymentsIn } from './deployment.js';

const KIND = { name: DEPLOYMENT_KIND, description: 'Deployments of stacks, and how they ended' };
const RELEASE_KIND = { name: 'com.swarmkit.release', description: 'Updates that are judged by their requests' };

/**
 * The releases of single updates, by service id. A record exists while its release is in force, and after a failure
 * until the service is changed again.
 */
export const UPDATE_RELEASES = resourceKind(RELEASE_KIND, DeployedServiceSchema, ({ serviceId }) => serviceId);

/** Oldest first. */
export function deploymentsOf(tx: ReadTransaction, stack: string): readonly Deployment[] {
  const found = deploymentsIn(tx.find('resource', by.namePrefix(deploymentResourceName(stack, ''))));
  return found.filter((deployment) => deployment.stack === stack);
}

export function allDeployments(tx: ReadTransaction): readonly Deployment[] {
  return deploymentsIn(tx.find('resource', by.resourceKind(DEPLOYMENT_KIND)));
}

export function servicesOfStack(tx: ReadTransaction, stack: string): readonly Service[] {
  return tx.find('service', by.stack(stack));
}

export function removeDeployment(tx: WriteTransaction, { stack, number }: Deployment): void {
  removeResource(tx, deploymentResourceName(stack, number));
}

export function putDeployment(tx: WriteTransaction, random: Random, deployment: Deployment): void {
  putResource(tx, random, KIND, deploymentResource(deployment));
}
