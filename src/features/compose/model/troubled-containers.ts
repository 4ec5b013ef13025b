import { ContainerTrouble, warningNotice, type ContainerDifference, type Notice } from '../../../api/index.js';
import { diagnosisCommand, TROUBLE_PHRASES } from '../../adoption/model/container-trouble.js';
import type { MatchedContainer } from './adoption.js';
import { replicasOf, type Project, type ProjectService } from './project.js';
import type { Remarks } from './remarks.js';
import { isChangedByFiles } from './takeover-differences.js';

const { NO_TROUBLE, UNHEALTHY } = ContainerTrouble;

interface ComparedProject {
  readonly hostname: string;
  readonly matches: readonly MatchedContainer[];
  readonly reported: readonly ContainerDifference[];
}

/**
 * Refuses to take over a container that is unhealthy or keeps restarting. Compose tolerates both, but the stack would not
 * come up, and the application would have stopped for nothing. If the files change the service, that may be the fix, so
 * a warning is returned instead.
 */
export function checkTroubledContainers(
  project: Project,
  { hostname, matches, reported }: ComparedProject,
  remarks: Remarks,
): readonly Notice[] {
  const warnings: Notice[] = [];
  for (const matched of matches) {
    const { container, details, namedService } = matched;
    const { trouble } = details;
    const service = project.services[namedService.name];
    if (trouble === NO_TROUBLE || service === undefined || replicasOf(service) === 0) continue;
    const isUnhealthy = trouble === UNHEALTHY;
    if (isUnhealthy && hasDisabledCheck(service)) continue;
    const state = `${container.name} ${TROUBLE_PHRASES[trouble]}`;
    const diagnosis = `see why with ${diagnosisCommand(container.name, isUnhealthy)} on ${hostname}`;
    if (isChangedByFiles({ ...namedService, service }, matched, reported)) {
      warnings.push(warningNotice(`${state}, and the adoption fails unless these differences fix that: ${diagnosis}`));
      continue;
    }
    const wayAround = isUnhealthy
      ? 'to run without the check, write "healthcheck: { disable: true }"'
      : 'to leave the service stopped, write "deploy: { replicas: 0 }"';
    const remedy = `${diagnosis}, and fix it there or in these files; ${wayAround}`;
    remarks.refuse(`services.${namedService.name}`, `${state}, so the stack would not come up: ${remedy}`);
  }
  return warnings;
}

function hasDisabledCheck({ healthcheck }: ProjectService): boolean {
  return healthcheck?.disable === true || healthcheck?.test?.[0] === 'NONE';
}
