/** Messages of the protocol, and helpers that depend only on them. */
export * from './address-usage.js';
export * from './agent-request.js';
export * from './attachment-labels.js';
export * from './codec/index.js';
export * from './control-route.js';
export * from './csi.js';
export * from './denials.js';
export * from './find-objects.js';
export { withoutConsequences, worseFirst, type ShownFinding } from './finding-causes.js';
export {
  nodeFindingId,
  serviceFindingId,
  SEVERITY_ORDER,
  type Finding,
  type FindingCode,
  type Severity,
} from './finding.js';
export {
  hookReport,
  healthReportIn,
  logReport,
  joinReasons,
  unhealthyText,
  withoutHealthReport,
  type FailedProbe,
} from './health-report.js';
export { HIDDEN, linesOf, maskedSettings, maskedText, withoutValues } from './hidden-text.js';
export * from './hidden-values.js';
export * from './internal-secret.js';
export * from './labels.js';
export * from './mesh-warning.js';
export * from './messages.js';
export * from './network-kind.js';
export * from './port-ranges.js';
export * from './stock-leader.js';
export * from './node-state.js';
export * from './on-latest.js';
export * from './plugin-runtime.js';
export * from './problem-report.js';
export * from './read-specs.js';
export * from './record-kind.js';
export * from './resource-names.js';
export * from './secret-drivers.js';
export * from './service-networks.js';
export * from './service-state.js';
export * from './spec/architecture.js';
export * from './spec/constraint.js';
export * from './spec/defaults.js';
export * from './spec/generic-resources.js';
export * from './pull-failure.js';
export * from './service-login.js';
export * from './spec/image-reference.js';
export * from './spec/label-values.js';
export * from './spec/mounts.js';
export * from './spec/name-servers.js';
export { hasTaskReason, taskReason } from './task-reason.js';
export * from './task-transitions.js';
export * from './task.js';
export * from './time.js';
export * from './volume-state.js';
export * from './notices.js';
export * from './sentences.js';
