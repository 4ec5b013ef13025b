import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { TaskState, taskState, type Task } from '../../src/api/index.js';
import { stackFindings } from '../../src/features/deployments/manager/index.js';
import { payloadFindings } from '../../src/features/secret-versions/manager/index.js';
import { deploymentsOf, removeDeployment, revisionsOf } from '../../src/features/stacks/model/index.js';
import { markRevision } from '../../src/features/deployments/manager/history/stack-revision.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const IN_STACK = '--label com.docker.stack.namespace=shop';
const GOES_BACK = `${IN_STACK},com.swarmkit.stack.on-failure=rollback`;

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  // An image or secret `crash8` ends its task after eight seconds. With `hang`, the task never gets ready.
  dialogue.world.script = (task) => {
    const seconds = /crash(\d+)/.exec(contentOf(task))?.[1];
    const startMs = contentOf(task).includes('hang') ? 86_400_000 : 1_000;
    return { startMs, ...(seconds !== undefined && { runMs: Number(seconds) * 1_000, exitCode: 1 }) };
  };
  await run('nodes w1');
});

afterEach(() => dialogue.stop());

/** Runs commands that are separated by semicolons. `api=X` updates the image of a service, and `20s` waits. */
async function run(commands: string): Promise<void> {
  for (const command of commands.split('; ')) {
    const text = command.replace(/^(\w+)=/, 'service update $1 --image ').replace(/^\d/, 'advance $&');
    expect(await dialogue.answer(text)).not.toContain('swarmctl: ');
  }
}

function contentOf({ spec }: Task): string {
  if (spec?.runtime.case !== 'container') return '';
  const { image, secrets } = spec.runtime.value;
  const data = dialogue.world.store.view((tx) => secrets.map(({ secretId }) => tx.get('secret', secretId)?.spec?.data));
  return [image, ...data.map((bytes) => new TextDecoder().decode(bytes))].join('+');
}

function running(): string {
  const tasks = dialogue.world.store.view((tx) => tx.find('task', by.all()));
  return tasks
    .filter((task) => taskState(task) === TaskState.RUNNING)
    .map(contentOf)
    .sort()
    .join(' ');
}

function states(): string {
  return dialogue.world.store.view((tx) => revisionsOf(tx, 'shop').map(({ state }) => state)).join(' ');
}

function findings(): string {
  const { store, clock } = dialogue.world;
  const found = store.view((tx) => [...stackFindings(tx, clock.nowMs()), ...payloadFindings(tx, clock.nowMs())]);
  return found.map(({ code }) => code).join(' ');
}

function deploy(flags: string): Promise<void> {
  return run(`service create --name api --image a1 ${flags}; service create --name web --image w1 ${flags}; 40s`);
}

describe.each(['pause', 'rollback'])('a stack whose failed updates %s', (action) => {
  beforeEach(() => deploy(`${GOES_BACK} --update-on-failure ${action}`));

  it.each([
    ['takes a whole deployment back', 'web=w2; 3s; api=crash1', 'a1 w1'],
    ['makes a service again that the deployment removed', 'service rm web; api=crash1', 'a1 w1'],
    ['keeps an update long after a failure', 'api=crash1; 2m; web=w7', 'a1 w7'],
    ['keeps an update right after a failed deployment', 'web=w2; api=crash1; 5s; web=w7', 'a1 w7'],
    ['keeps an unproven update before a failure', 'web=w7; 20s; api=crash1', 'a1 w7'],
    ['keeps a deployment that is corrected in time', 'web=w2; api=crash1; 10s; api=a2', 'a2 w2'],
    [
      'tells deployments apart during a hold',
      'cluster hold; api=crash1; 20s; web=w7; change-leader; 20s; cluster release',
      'a1 w7',
    ],
    ['passes over a revision that crashes', 'api=crash8; 1m; api=crash1', 'a1 w1'],
    ['passes over a revision that crashed after it was good', 'api=crash45; 90s; api=crash1', 'a1 w1'],
    ['passes over a spec that crashed in a later revision', 'api=crash70; 45s; web=w2; 40s; api=crash1', 'a1 w2'],
    [
      'passes over a revision that a user has left',
      'web=w2; 45s; stack rollback shop --detach; 10s; web=w3; api=crash1',
      'a1 w1',
    ],
  ])('%s', async (_name, commands, expected) => {
    await run(`${commands}; 1m`);
    expect(running()).toBe(expected);
    await run('change-leader; 40s');
    expect(running()).toBe(expected);
    expect(states()).toMatch(/good$/);
  });

  it('says that it went back, until the next deployment', async () => {
    await run('web=w2; api=crash1; 1m; change-leader; 1m');
    expect(findings()).toBe('stack-went-back');
    await run('api=a2');
    expect(findings()).toBe('');
  });
});

describe('a revision', () => {
  beforeEach(() => deploy(GOES_BACK));

  it('is not good while a new service crashes', async () => {
    await run(`service create --name new --image crash2 ${IN_STACK}; 1m`);
    expect(states()).toBe('good failed');
  });

  it('is not good while a task cannot be scheduled', async () => {
    await run('service update api --constraint node.labels.none==1 --lose PRINTED; 1m');
    expect(states()).toBe('good new');
  });

  it('stays good when a node is lost, or an old task fails', async () => {
    await run('lose w1; 1m');
    expect(states()).toBe('good');
    await run('return w1; 10s');
    expect(states()).toBe('good');
    await run('11m; fail api.1; 10s');
    expect(states()).toBe('good');
  });

  it('is good again when its service has recovered', async () => {
    await run('fail api.1; 1m');
    expect(states()).toBe('failed');
    await run('40s');
    expect(states()).toBe('good');
  });

  it('that an earlier release took permanently is passed over if its tasks crashed', async () => {
    await run('api=crash8; 1m; api=crash1');
    await dialogue.world.store.update((tx) => {
      for (const revision of revisionsOf(tx, 'shop')) markRevision(tx, revision, 'good');
      for (const deployment of deploymentsOf(tx, 'shop')) removeDeployment(tx, deployment);
    });
    await run('change-leader; 1m');
    expect(running()).toBe('a1 w1');
  });

  it('is not good after a crash that no leader heard of for minutes', async () => {
    await run('api=crash45; 20s');
    await dialogue.world.stepDown();
    await dialogue.world.pass(150_000);
    dialogue.world.lead();
    await run('30s');
    expect(states()).toBe('good failed');
  });

  it('can be chosen by hand before it is good', async () => {
    await run('api=a2; 16s; api=a3; stack rollback shop --detach; 10s');
    expect(running()).toBe('a2 w1');
  });

  it('that cannot be restored is reported until the correction', async () => {
    await run('secret create key --file one; service update web --add-secret key; 45s');
    await run('service rm web; api=crash1; secret rm key; 30s');
    expect(findings()).toBe('stack-cannot-go-back');
    await run('api=a2');
    expect(findings()).toBe('');
  });
});

const CREATE_KEY = 'secret create key --file one --label com.swarmkit.versions=3';
const KEY = 'secret update key --file';

describe.each([
  '--update-on-failure pause',
  '--update-on-failure rollback',
  `--update-on-failure pause ${GOES_BACK}`,
  `--update-on-failure rollback ${GOES_BACK}`,
])('with %s, sound data arrive', (flags) => {
  it.each([
    ['long after wrong ones', `${KEY} crash1; 2m; ${KEY} two`, 'a1+two w1+two'],
    ['right after wrong ones', `${KEY} crash1; 34s; ${KEY} two; change-leader`, 'a1+two w1+two'],
    ['during an update that never ends', `${KEY} hang; 40s; ${KEY} two`, 'a1+two w1+two'],
    ['after another update', `${KEY} crash1; 1m; web=w2; 1m; ${KEY} two`, 'a1+two w2+two'],
    ['without undoing the update before', `web=w2; ${KEY} crash1; 1m; ${KEY} two`, 'a1+two w2+two'],
    ['when the image that failed with them is corrected', `${KEY} two; api=crash1; 1m; api=a2`, 'a2+two w1+two'],
  ])('%s', async (_name, commands, expected) => {
    await run(CREATE_KEY);
    await deploy(`--secret key ${flags}`);
    await run(`${commands}; 90s`);
    expect([running(), findings()]).toEqual([expected, '']);
  });
});

describe('a secret with versions', () => {
  beforeEach(async () => {
    await run(CREATE_KEY);
    await deploy(`--secret key ${GOES_BACK}`);
  });

  it('is tried once with wrong data, and reported', async () => {
    await run(`${KEY} crash1; 5m`);
    expect([running(), states(), findings()]).toEqual([
      'a1+one w1+one',
      'good failed good',
      'stack-went-back data-taken-back',
    ]);
  });

  it('ends the finding of a deployment that brought nothing but bad data', async () => {
    await run(`${KEY} crash1; api=a1; web=w1; 1m`);
    expect(findings()).toContain('stack-went-back');
    await run(`${KEY} two; 1m`);
    expect([running(), findings()]).toEqual(['a1+two w1+two', '']);
  });

  it('is not blamed for the failure of another service', async () => {
    await run(`${KEY} two; service update web --update-delay 1s --update-parallelism 0; api=crash1; 1m`);
    expect(running()).toBe('a1+one w1+one');
    await run('api=a2; web=w2; 1m');
    expect([running(), findings()]).toEqual(['a2+two w2+two', '']);
  });

  it('leaves a service alone that was rolled back by hand', async () => {
    await run(`${KEY} two; 1m; service rollback web; ${KEY} three; 6m`);
    expect([running(), findings()]).toEqual(['a1+three w1+one', '']);
  });

  it('is reported when its data are late', async () => {
    await run(`cluster hold; ${KEY} two; 4m`);
    expect(findings()).toBe('');
    await run('1m');
    expect(findings()).toBe('data-late');
  });

  it('warns of an empty file, but not of a change of labels', async () => {
    await run('secret update key --add-label a=b; secret update key --add-label a=b');
    expect(findings()).toBe('');
    expect(await dialogue.answer(`${KEY} empty`)).toContain('the old data stay');
    expect(findings()).toBe('data-empty');
    await run(`${KEY} one`);
    expect(findings()).toBe('');
  });
});

it.each(['version', 'verions'])('names the mistyped label com.swarmkit.%s until it is corrected', async (word) => {
  const label = `com.swarmkit.${word}`;
  expect(await dialogue.answer(`config create c --file one --label ${label}=3`)).toContain(`${label} has no effect`);
  expect(findings()).toBe('label-without-effect');
  expect(await dialogue.answer('config update c --file two')).toContain('give it the label com.swarmkit.versions');
  await run('config update c --file two --label com.swarmkit.versions=3');
  expect(findings()).toBe('');
});

it('removes old data in a stack that is deployed all the time', async () => {
  await run(`secret create key --file v0 ${IN_STACK},com.swarmkit.versions=2`);
  for (let version = 1; version <= 12; version++) await run(`secret update key --file v${version}; 25s`);
  const names = dialogue.world.store
    .view((tx) => tx.find('secret', by.all()))
    .map(({ spec }) => spec?.annotations?.name);
  expect(new Set(names)).toEqual(new Set(['key', 'key.v11', 'key.v12']));
});

it('leaves old data to a docker stack rm that has listed them', async () => {
  const count = (): number => dialogue.world.store.view((tx) => tx.find('secret', by.all())).length;
  await run(`secret create key --file v0 ${IN_STACK},com.swarmkit.versions=3; secret update key --file v1; 5m`);
  await run('secret rm key; 5s');
  expect(count()).toBe(1);
  await run('1m');
  expect(count()).toBe(0);
});
