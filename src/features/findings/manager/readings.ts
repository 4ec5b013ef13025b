import { SEVERITY_ORDER, type Finding } from '../../../api/index.js';
import { gauge, type Reading } from '../../../manager/metrics/index.js';

/** Maximum number of findings with a time series of their own. */
const SERIES_MAX = 200;

export function findingReadings(findings: readonly Finding[]): readonly Reading[] {
  const counts = SEVERITY_ORDER.map((severity) => {
    const { length } = findings.filter((finding) => finding.severity === severity);
    return gauge('swarm_findings', 'Findings that swarmctl cluster doctor lists.', length, { severity });
  });
  const starts = findings
    .slice(0, SERIES_MAX)
    .map(({ id, code, severity, sinceMs }) =>
      gauge('swarm_finding_start_time_seconds', 'When a finding began.', sinceMs / 1_000, { id, code, severity }),
    );
  return [...counts, ...starts];
}
