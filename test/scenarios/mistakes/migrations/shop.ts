import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type ServiceSpec,
} from '../../../../src/api/index.js';
import { STACK_LABELS, STACK_SECRET } from '../apps.js';
import type { Dice } from '../dice.js';

export const PARTS = ['db', 'migrate', 'web', 'agent', 'seed'] as const;
export type Part = (typeof PARTS)[number];

export const MIGRATIONS = {
  works: { runMs: 2_000 },
  slow: { runMs: 25_000 },
  fails: { runMs: 100, exitCode: 1 },
  'fails-late': { runMs: 12_000, exitCode: 1 },
  hangs: {},
} as const;
export type Migration = keyof typeof MIGRATIONS;

/** The stack file. All but the database share the image `app:RELEASE`. */
export interface Shop {
  release: number;
  database: number;
  migration: Migration;
  replicas: number;
  secretId: string;
  readonly isMigrationGlobal: boolean;
  readonly retries: boolean;
  readonly goesBack: boolean;
  readonly failureAction: keyof typeof UpdateConfig_FailureAction;
  readonly order: keyof typeof UpdateConfig_UpdateOrder;
}

export function chooseShop(dice: Dice): Shop {
  return {
    release: 0,
    database: 1,
    migration: 'works',
    replicas: dice.between(1, 3),
    secretId: '',
    isMigrationGlobal: dice.chance(0.25),
    retries: dice.chance(0.5),
    goesBack: dice.chance(0.25),
    failureAction: dice.pick(['PAUSE', 'PAUSE', 'CONTINUE', 'ROLLBACK']),
    order: dice.pick(['STOP_FIRST', 'START_FIRST']),
  };
}

const AFTER = { migrate: 'db', web: 'db, migrate', agent: 'web', seed: 'shop_migrate' } as const;

export function specOf(shop: Shop, part: Part): ServiceSpec {
  const { ANY, NONE } = RestartPolicy_RestartCondition;
  const labels = {
    ...STACK_LABELS,
    ...(part !== 'db' && { 'com.swarmkit.after': AFTER[part] }),
    ...(shop.goesBack && { 'com.swarmkit.stack.on-failure': 'rollback' }),
  };
  const target = { case: 'file' as const, value: { name: 'key' } };
  const container = {
    image: part === 'db' ? `db:${shop.database}` : `app:${shop.release}`,
    args: part === 'migrate' ? [shop.migration] : [],
    secrets: part === 'web' ? [{ secretId: shop.secretId, secretName: STACK_SECRET, target }] : [],
  };
  const update = {
    parallelism: 1n,
    failureAction: UpdateConfig_FailureAction[shop.failureAction],
    order: UpdateConfig_UpdateOrder[shop.order],
  };
  return create(ServiceSpecSchema, {
    annotations: { name: `shop_${part}`, labels },
    task: {
      runtime: { case: 'container', value: container },
      restart: part === 'migrate' ? { condition: shop.retries ? ANY : NONE, maxAttempts: 1n } : { condition: ANY },
    },
    mode: modeOf(shop, part),
    ...(part !== 'migrate' && part !== 'seed' && { update }),
  });
}

function modeOf(shop: Shop, part: Part): NonNullable<MessageInitShape<typeof ServiceSpecSchema>['mode']> {
  if (part === 'agent') return { case: 'global', value: {} };
  if (part === 'migrate' && shop.isMigrationGlobal) return { case: 'globalJob', value: {} };
  if (part === 'migrate' || part === 'seed')
    return { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } };
  return { case: 'replicated', value: { replicas: part === 'web' ? BigInt(shop.replicas) : 1n } };
}
