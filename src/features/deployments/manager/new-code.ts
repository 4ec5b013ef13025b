// A program that starts for the first time may migrate data before it gets healthy, and nothing shows that it does.
import {
  containerOfSpec,
  DeployedService_Change,
  type DeployedService,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';

/** The variables with which images are told to migrate, or to fetch another version of their program. */
const CODE_VARIABLE = /^[^=]*(migrat|upgrade|update|version|schema|init|install)/i;

/** Whether the deployment gives the service more than other variables, secrets, limits or health checks. */
export function getsNewCode({ change }: DeployedService, service: Service | undefined): boolean {
  if (change !== DeployedService_Change.UPDATED) return change === DeployedService_Change.CREATED;
  const [before, after] = [service?.previousSpec?.task, service?.spec?.task];
  return before === undefined || after === undefined || !sameProgram(codeOf(before), codeOf(after));
}

function codeOf(spec: TaskSpec): TaskSpec {
  const container = containerOfSpec(spec);
  if (container === undefined) return spec;
  const env = container.env.filter((entry) => CODE_VARIABLE.test(entry));
  const value = { ...container, env, secrets: [], healthcheck: undefined };
  return { ...spec, resources: undefined, runtime: { case: 'container', value } };
}
