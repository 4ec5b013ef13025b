import type { Component } from '../../base/index.js';
import { constraintEnforcer } from './constraint-enforcer.js';
import { deallocator } from './deallocator.js';
import type { FirstNodeRule, HoldRule, OrchestratorDeps, PortWaitRule, UpdateHold } from './deps.js';
import { globalOrchestrator } from './global-orchestrator.js';
import { jobOrchestrator } from './job-orchestrator.js';
import { replicatedOrchestrator } from './replicated-orchestrator.js';
import { taskReaper } from './task-reaper.js';
import { volumeEnforcer } from './volume-enforcer.js';

export { isPerNode, jobIteration } from './mode.js';
export { placeOf, TaskFactory } from './task.js';
export type { FirstNodeRule, HoldRule, OrchestratorDeps, PortWaitRule, UpdateHold };

/** The components that turn services into tasks. The leader runs them, each independently. */
export function createOrchestrators(deps: OrchestratorDeps): readonly Component[] {
  return [
    replicatedOrchestrator(deps),
    globalOrchestrator(deps),
    jobOrchestrator(deps),
    taskReaper(deps),
    constraintEnforcer(deps),
    volumeEnforcer(deps),
    deallocator(deps),
  ];
}
