export type { ActKind } from './acts.js';
export { askByLabel } from './ask-by-label.js';
export { Automation } from './automation.js';
export { cronFindings } from './cron/cron-findings.js';
export { nextRun, type CronSurroundings } from './cron/cron-next.js';
export { CRON_RECORD_KIND, skippedTimes, type SkippedTimes } from './cron/cron-record.js';
export { cronRun, type CronRun } from './cron/cron-state.js';
export { labelFindings, labelMistakes, labelWarnings } from './label-warnings.js';
export { REQUEST_LABELS } from './labels.js';
export { runOf, runsOf } from './cron/cron-run.js';
export { cronSettings, isCronJob, NAME_LENGTH_MAX, scheduleProblem } from './cron/cron-settings.js';
export { nextTime } from './cron/schedule-times.js';
export { serviceProblem } from './problems.js';
export { readRuns, surroundingsOf, tasksWithRuns } from './cron/read-cron.js';
export {
  noRevisions,
  presentRevision,
  readStack,
  readStacks,
  readVolumeFacts,
  rollbackTarget,
  type ControlAccess,
  type Stack,
} from '../../deployments/manager/history/read-stacks.js';
export { referencedIds, referencesOf, withReferences, type Names } from './references.js';
export { runResult } from './cron/run-result.js';
export { checkRollback, TOO_LARGE_REMEDY } from '../../deployments/manager/history/rollback-checks.js';
export { rollbackWarnings } from '../../deployments/manager/history/rollback-warnings.js';
export {
  cannotGoBack,
  CannotGoBack,
  defaultTarget,
  planRestore,
} from '../../deployments/manager/history/stack-restore.js';
export {
  markRevision,
  rememberedServices,
  REVISION_KIND,
  revisionsOf,
  servicesIn,
  sortedRevisions,
  type RestorePlan,
  type StackRevision,
} from '../../deployments/manager/history/stack-revision.js';
export { deployedService } from '../../deployments/manager/history/deployment-records.js';
export { finishWriting, rememberPresent, startWriting } from '../../deployments/manager/history/whole-deployments.js';
export { digestOf } from '../../deployments/manager/history/stack-deployments.js';
export { runningMs } from '../../deployments/manager/history/stack-health.js';
export { haveSameMeaning } from '../../deployments/manager/history/same-meaning.js';
export { stackSettings } from '../../deployments/manager/history/stack-settings.js';
export { stackFindings } from '../../deployments/manager/history/stack-findings.js';
export { EMPTY_DATA_WARNING, payloadFindings, payloadLabelWarning } from './payloads/payload-findings.js';
export { MANAGERS_LABELS, ONLY_LABELS, unversionedText, versionOf } from './payloads/payload-versions.js';
export { recordOf } from './cron/cron-record.js';
export { scheduledSinceMs } from './cron/cron-state.js';
export { cronProblem } from './problems.js';
export { serviceChanges, servicePairs, type ServicePair } from '../../deployments/manager/history/revision-changes.js';
