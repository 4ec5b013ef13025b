// What the user may do in which situation. `actions.ts` does it.
import type { Shape } from './shapes.js';

export interface Situation {
  /** What runs the application. A plan cannot know that after a change of sides while a node is missing. */
  readonly side: 'stack' | 'compose' | 'unknown';
  /** At most one node is missing at a time. */
  readonly node: 'up' | 'down' | 'removed';
  readonly isRestored: boolean;
}

/** Why an action makes no sense. */
export const OBSTACLES = {
  'no stack': 'it needs the stack, and Compose runs',
  'no Compose': 'it needs Compose, and the stack runs',
  'no backups': 'the shape has no backups',
  'nothing lost': 'without backups, only the volumes of a missing node are restored',
  'no restore': 'the stack has had no restore since it was created',
  'node missing': 'a node is missing already',
  'none down': 'no node is down',
  'none removed': 'no node is removed',
} as const;

export type Obstacle = keyof typeof OBSTACLES;

interface Rule {
  readonly obstacle?: (situation: Situation, shape: Shape) => Obstacle | false;
  /** What changes if it succeeds. */
  readonly effect?: (situation: Situation) => Partial<Situation>;
}

const withoutStack = ({ side }: Situation): Obstacle | false => side !== 'stack' && 'no stack';

const NEEDS_STACK: Rule = { obstacle: withoutStack };

const RULES = {
  'scale by command': NEEDS_STACK,
  'scale by deployment': NEEDS_STACK,
  'crash a task': NEEDS_STACK,
  move: NEEDS_STACK,
  'back up': { obstacle: (situation, { hasBackups }) => (hasBackups ? withoutStack(situation) : 'no backups') },
  restore: {
    obstacle: (situation, { hasBackups }) =>
      withoutStack(situation) || (!hasBackups && situation.node === 'up' && 'nothing lost'),
    effect: () => ({ isRestored: true }),
  },
  undo: { obstacle: (situation) => withoutStack(situation) || (!situation.isRestored && 'no restore') },
  assign: NEEDS_STACK,
  prune: {},
  'prune by name': {},
  'lose a volume': NEEDS_STACK,
  'lose a node': { obstacle: ({ node }) => node !== 'up' && 'node missing', effect: () => ({ node: 'down' }) },
  'get the node back': { obstacle: ({ node }) => node !== 'down' && 'none down', effect: () => ({ node: 'up' }) },
  'remove a node': {
    obstacle: ({ node }) => node === 'removed' && 'node missing',
    effect: () => ({ node: 'removed' }),
  },
  'join again': { obstacle: ({ node }) => node !== 'removed' && 'none removed', effect: () => ({ node: 'up' }) },
  'remove and deploy': NEEDS_STACK,
  rename: NEEDS_STACK,
  'take over': {
    obstacle: ({ side }) => side !== 'compose' && 'no Compose',
    effect: ({ node }) => ({ side: node === 'up' ? 'stack' : 'unknown' }),
  },
  'go back': {
    obstacle: withoutStack,
    effect: ({ node }) => ({ side: node === 'up' ? 'compose' : 'unknown', isRestored: false }),
  },
  'remove with volumes': { effect: () => ({ isRestored: false }) },
  'paste a remedy': {},
} as const satisfies Readonly<Record<string, Rule>>;

export type Action = keyof typeof RULES;

export const ACTIONS = Object.keys(RULES) as readonly Action[];

/** A project begins under Compose, or with a deployment. */
export const STARTS: readonly Situation[] = (['compose', 'stack'] as const).map((side) => ({
  side,
  node: 'up',
  isRestored: false,
}));

export function obstacleOf(action: Action, situation: Situation, shape: Shape): Obstacle | undefined {
  return (RULES[action] as Rule).obstacle?.(situation, shape) || undefined;
}

export function fitting(situation: Situation, shape: Shape): readonly Action[] {
  return ACTIONS.filter((action) => obstacleOf(action, situation, shape) === undefined);
}

export function after(action: Action, situation: Situation): Situation {
  return { ...situation, ...(RULES[action] as Rule).effect?.(situation) };
}

export function situationKey({ side, node, isRestored }: Situation): string {
  return `${side} ${node} ${isRestored}`;
}
