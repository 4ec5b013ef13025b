import type { DeploymentRow } from './inventory.js';

const NOUNS = { deploy: 'deployment', updates: 'update', rollback: 'rollback', 'new data': 'change of data' } as const;

const VERBS = {
  running: 'is in progress',
  succeeded: 'succeeded',
  failed: 'failed',
  overtaken: 'was overtaken',
} as const;

/** Such as `deployment by ann failed`. */
export function deploymentTitle({ origin, by, state }: DeploymentRow): string {
  return [NOUNS[origin], by && `by ${by}`, VERBS[state]].filter(Boolean).join(' ');
}
