import type { DeploymentRow } from './inventory.js';

const NOUNS = { deploy: 'deployment', updates: 'update', rollback: 'rollback', 'new data': 'change of data' } as const;

const VERBS = {
  running: 'is in progress',
  succeeded: 'succeeded',
  failed: 'failed',
  overtaken: 'was overtaken',
} as const;

/** Such as `deployment of shop by ann failed`. */
export function deploymentTitle({ origin, by, state }: DeploymentRow, stack?: string): string {
  return [NOUNS[origin], stack && `of ${stack}`, by && `by ${by}`, VERBS[state]].filter(Boolean).join(' ');
}
