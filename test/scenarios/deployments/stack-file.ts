import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  DeclaredStackSchema,
  Mount_Type,
  RestartPolicy_RestartCondition,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type DeclaredStack,
  type ServiceSpecSchema,
  type StackItemSchema,
} from '../../../src/api/index.js';
import { STACK, STACK_LABELS, STACK_SECRET } from '../mistakes/apps.js';
import type { Dice } from '../mistakes/dice.js';
import { MISTYPED } from '../mistakes/versions.js';

export const PORT = 80;
export const TAKEN_PORT = 81;

/** With these sizes a stack exceeds one transaction, and each service is in a part of its own. */
const CONFIG_BYTES = 400_000;
const PADDING = `PADDING=${'x'.repeat(120_000)}`;

export type Program =
  | 'serves'
  | 'crashes'
  | 'crashes-late'
  | 'works'
  | 'slow'
  | 'flaky'
  | 'fails'
  | 'fails-late'
  | 'hangs';

/** What stays the same in all files of a run. */
export interface Style {
  readonly hasHealthChecks: boolean;
  /** The label that says what follows a failure. */
  readonly onFailure: 'rollback' | 'pause' | 'no label';
  readonly isLarge: boolean;
  readonly retries: boolean;
  readonly failureAction: keyof typeof UpdateConfig_FailureAction;
  readonly order: keyof typeof UpdateConfig_UpdateOrder;
}

/** Every edit has a release of its own. What it changes gets that number, so the number shows where it has arrived. */
export interface StackFile {
  readonly release: number;
  readonly dbRelease: number;
  readonly secretRelease: number;
  readonly dbName: 'db' | 'pg';
  readonly workerName: 'worker' | 'jobs';
  readonly portAt: 'web' | 'worker';
  readonly replicas: number;
  readonly programs: Readonly<Record<'db' | 'migrate' | 'web' | 'worker', Program>>;
  /** All but the last must be refused. */
  readonly flaw: 'invalid' | 'taken port' | 'forbidden' | 'no node' | undefined;
}

const SOUND = { db: 'serves', migrate: 'works', web: 'serves', worker: 'serves' } as const;

export const FIRST_FILE: StackFile = {
  release: 1,
  dbRelease: 0,
  secretRelease: 0,
  dbName: 'db',
  workerName: 'worker',
  portAt: 'web',
  replicas: 2,
  programs: SOUND,
  flaw: undefined,
};

export function chooseStyle(dice: Dice): Style {
  const hasHealthChecks = dice.chance(0.5);
  const hasLabel = dice.chance(0.3);
  const isLarge = dice.chance(0.08);
  const retries = dice.chance(0.5);
  const otherwise = hasHealthChecks === retries ? 'pause' : 'no label';
  return {
    hasHealthChecks,
    onFailure: hasLabel ? 'rollback' : otherwise,
    isLarge,
    retries,
    failureAction: dice.pick(['PAUSE', 'PAUSE', 'CONTINUE', 'ROLLBACK']),
    order: dice.pick(['STOP_FIRST', 'START_FIRST']),
  };
}

/** The next release, without a mistake. */
export function edited(file: StackFile, release: number, { retries }: Style, dice: Dice): StackFile {
  const sometimes = <T>(share: number, old: T, choices: readonly T[]): T =>
    dice.chance(share) ? dice.pick(choices) : old;
  return {
    release,
    dbRelease: sometimes(0.15, file.dbRelease, [release]),
    secretRelease: sometimes(0.25, file.secretRelease, [release]),
    dbName: sometimes(0.1, file.dbName, ['db', 'pg']),
    workerName: sometimes(0.2, file.workerName, ['worker', 'jobs']),
    portAt: sometimes(0.3, file.portAt, ['web', 'worker']),
    replicas: sometimes(0.3, file.replicas, [1, 2, 3]),
    programs: { ...SOUND, migrate: sometimes<Program>(0.3, 'works', ['slow', retries ? 'flaky' : 'works']) },
    flaw: undefined,
  };
}

export function isSound({ flaw, programs }: StackFile): boolean {
  return flaw === undefined && !/crashes|fails|hangs/.test(Object.values(programs).join());
}

export function withMistake(file: StackFile, dice: Dice, isRestricted: boolean): StackFile {
  const running = (programs: Partial<StackFile['programs']>): StackFile => ({
    ...file,
    programs: { ...file.programs, ...programs },
  });
  const crash = dice.pick(['crashes', 'crashes', 'crashes-late']);
  return dice.weighted<StackFile>([
    [4, running({ migrate: dice.pick(['fails', 'fails', 'fails-late', 'hangs']) })],
    [3, running({ web: crash })],
    [1, running({ worker: crash })],
    [1, { ...running({ db: crash }), dbRelease: file.release }],
    [2, { ...file, flaw: 'no node' }],
    [3, { ...file, flaw: dice.pick(['invalid', 'taken port', isRestricted ? 'forbidden' : 'invalid']) }],
  ]);
}

export function declare(file: StackFile, style: Style, prune: boolean): DeclaredStack {
  const payload = (name: string, text: string) => ({
    annotations: { name, labels: { ...STACK_LABELS, 'com.swarmkit.versions': '3' } },
    data: new TextEncoder().encode(text),
  });
  const configs = (style.isLarge ? ['a', 'b', 'c'] : []).map((name) =>
    payload(`${STACK}_${name}`, `config:${file.release}`.padEnd(CONFIG_BYTES)),
  );
  const items: MessageInitShape<typeof StackItemSchema>[] = [
    { object: { case: 'secret', value: payload(STACK_SECRET, `key:${file.secretRelease}`) } },
    ...configs.map((value) => ({ object: { case: 'config' as const, value } })),
    ...(['db', 'migrate', 'web', 'worker'] as const).map((part) => ({
      object: { case: 'service' as const, value: specOf(file, style, part) },
    })),
  ];
  return create(DeclaredStackSchema, { items, prune });
}

function specOf(file: StackFile, style: Style, part: keyof typeof SOUND): MessageInitShape<typeof ServiceSpecSchema> {
  const { ANY, NONE, ON_FAILURE } = RestartPolicy_RestartCondition;
  const name = { db: file.dbName, migrate: part, web: part, worker: file.workerName }[part];
  const labels = {
    ...STACK_LABELS,
    ...(part === 'db'
      ? { 'com.swarmkit.data': 'stay' }
      : { 'com.swarmkit.after': part === 'migrate' ? file.dbName : 'migrate' }),
    ...(style.onFailure !== 'no label' && { 'com.swarmkit.stack.on-failure': style.onFailure }),
  };
  // The worker is written last, so a deployment that stopped at its flaw would have changed all the others.
  const flaw = part === 'worker' ? file.flaw : undefined;
  const ports = [...(file.portAt === part ? [PORT] : []), ...(flaw === 'taken port' ? [TAKEN_PORT] : [])];
  const isJob = part === 'migrate';
  const update = {
    parallelism: 1n,
    failureAction: UpdateConfig_FailureAction[style.failureAction],
    order: UpdateConfig_UpdateOrder[part === 'db' ? 'STOP_FIRST' : style.order],
  };
  return {
    annotations: { name: `${STACK}_${name}`, labels },
    task: {
      runtime: { case: 'container', value: containerFor(file, style, part) },
      restart: isJob ? { condition: style.retries ? ON_FAILURE : NONE, maxAttempts: 1n } : { condition: ANY },
      placement: { constraints: flaw === 'no node' ? [MISTYPED] : flaw === 'invalid' ? ['no constraint'] : [] },
    },
    mode: isJob
      ? { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } }
      : { case: 'replicated', value: { replicas: part === 'web' ? BigInt(file.replicas) : 1n } },
    endpoint: { ports: ports.map((publishedPort) => ({ publishedPort, targetPort: publishedPort })) },
    ...(!isJob && { update }),
  };
}

function containerFor(file: StackFile, style: Style, part: keyof typeof SOUND) {
  const target = { case: 'file' as const, value: { name: 'key' } };
  const volume = { type: Mount_Type.VOLUME, source: `${STACK}_data`, target: '/data' };
  const bind = { type: Mount_Type.BIND, source: '/srv', target: '/srv' };
  return {
    image: part === 'db' ? `db:${file.dbRelease}` : `app:${file.release}`,
    args: [file.programs[part]],
    env: style.isLarge ? [PADDING] : [],
    secrets: part === 'web' || part === 'worker' ? [{ secretName: STACK_SECRET, target }] : [],
    mounts: part === 'db' ? [volume] : part === 'worker' && file.flaw === 'forbidden' ? [bind] : [],
    ...(style.hasHealthChecks && part !== 'migrate' && { healthcheck: { test: ['CMD', 'true'] } }),
  };
}
