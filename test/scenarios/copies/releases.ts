// A pipeline releases one application again and again, with swarmctl and with the docker command. Some of its changes
// are mistakes. Once it has accepted a loss, the flag stays in its script.
import assert from 'node:assert';

import { containerOfSpec, create, DataLossSchema, withLabels, type Service } from '../../../src/api/index.js';
import { errorText } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { LOSE_LABEL } from '../../../src/specs/losses.js';
import { by } from '../../../src/store/index.js';
import { DockerClient } from '../harness/docker-client.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import { LAPTOP_DIRECTORY, PROJECT, SERVER_DIRECTORY, type ComposeFile } from '../takeovers/project.js';
import { WritingStage } from '../takeovers/stage.js';
import { NODES } from '../takeovers/swarm.js';
import { ShapedApplication } from './application.js';
import { TARGET } from './project.js';
import { followRefusal } from './remedies.js';
import { CopiesUser } from './user.js';

const SERVICE = `${PROJECT}_app`;
const STEPS = 9;
const QUIET_MS = 17_000;

/** What the pipeline varies. */
interface Version {
  readonly tag: number;
  readonly volume: string;
  readonly target: string;
  readonly password: string;
}

/** Makes a change with these ids, and returns its output. */
type Attempt = (ids: string) => Promise<string>;

/** Returns how often each kind of change was refused, as in `{ 'another volume by docker': 1 }`. */
export async function runReleases(options: SeedOptions): Promise<Readonly<Record<string, number>>> {
  const refusals: Record<string, number> = {};
  await runSeed(options, async (note) => {
    const shape = { kind: 'fixed name', hasBackups: false } as const;
    const random = new SeededRandom(options.seed);
    const stage = new WritingStage(
      options.seed,
      NODES,
      (own) => new ShapedApplication(shape, own),
      random.fork(),
      note,
    );
    const home = { node: 'w2', project: PROJECT, directory: SERVER_DIRECTORY };
    const habits = { lingerMs: [], troubles: [], followRefusal, note: note && ((line: string) => stage.note(line)) };
    const pipeline = new Pipeline(new CopiesUser(stage, shape, home, LAPTOP_DIRECTORY, random, habits), refusals);
    try {
      stage.swarm.hasRegistry = true;
      await stage.start();
      await pipeline.begin();
      for (let step = 0; step < STEPS; step++) await pipeline.step();
    } finally {
      stage.stop();
    }
  });
  return refusals;
}

class Pipeline {
  /** The last ids that were accepted. */
  #ids = 'none@000000';

  constructor(
    private readonly user: CopiesUser,
    private readonly refusals: Record<string, number>,
  ) {}

  async begin(): Promise<void> {
    await this.#deploy({ tag: 1, volume: 'data', target: TARGET, password: 'sesame' })(this.#ids);
    assert(await this.user.rest(), 'the first deployment does not run');
  }

  async step(): Promise<void> {
    const { user } = this;
    const now = versionOf(this.#service);
    const way = user.pick(['swarmctl', 'docker'] as const);
    const change = (edit: Partial<Version>): Attempt =>
      way === 'docker' ? this.#dockerUpdate({ ...now, ...edit }) : this.#deploy({ ...now, ...edit });
    const volume = user.pick(['data', 'data2'].filter((other) => other !== now.volume));
    const node = user.pick(NODES.filter((other) => other !== user.stage.writers.served[0]?.node));
    const rollBack = way === 'docker' ? this.#dockerUpdate() : this.#swarmctl(`stack rollback ${PROJECT}`);
    await user.pick([
      async () => {
        // The changes of the docker command become a revision only after a quiet time.
        await user.stage.pass(QUIET_MS);
        await this.#ordinary('a release', change({ tag: now.tag + 1, password: 'sesame' }));
        if (now.password !== '') await this.#ordinary('its rollback', rollBack);
      },
      async () => {
        for (const count of [0, 1])
          await this.#ordinary('scaling', this.#swarmctl(`service scale ${SERVICE}=${count}`));
      },
      async () => {
        if (await this.#risky(`another volume by ${way}`, change({ volume })))
          await this.#risky(`a rollback by ${way}`, rollBack);
      },
      () => this.#mistake(`a mistyped path by ${way}`, change({ target: TARGET.slice(0, -1) })),
      () => this.#risky(`no password by ${way}`, change({ password: '' })),
      () => this.#risky('an assignment', this.#swarmctl(`data assign ${PROJECT}_${now.volume} --node ${node}`)),
    ])();
  }

  async #ordinary(what: string, attempt: Attempt): Promise<void> {
    const output = await attempt(this.#ids);
    if (printedIds(output) !== undefined) this.user.stage.judge.breaks('needless refusal', `${what}: ${output}`);
    await this.#settle();
  }

  /** The user did not mean the change, and leaves it at the refusal. */
  async #mistake(what: string, attempt: Attempt): Promise<void> {
    const output = await attempt(this.#ids);
    assert(printedIds(output) !== undefined, `${what} is not refused: ${output}`);
    this.refusals[what] = (this.refusals[what] ?? 0) + 1;
    await this.#settle();
  }

  /** Returns whether the user has accepted a loss. */
  async #risky(what: string, attempt: Attempt): Promise<boolean> {
    const hadPassword = versionOf(this.#service).password !== '';
    const ids = printedIds(await attempt(this.#ids));
    assert(!hadPassword || versionOf(this.#service).password !== '', `${what}: nobody has given up the password`);
    if (ids !== undefined) this.refusals[what] = (this.refusals[what] ?? 0) + 1;
    const accepts = ids !== undefined && this.user.pick([true, true, false]);
    if (accepts) {
      this.#ids = ids;
      const output = await attempt(ids);
      if (printedIds(output) !== undefined) this.user.stage.judge.breaks('remedy', `${ids} is refused too: ${output}`);
    }
    await this.#settle();
    return accepts;
  }

  async #settle(): Promise<void> {
    const { judge } = this.user.stage;
    if (await this.user.rest()) judge.endRound();
    judge.check();
  }

  get #service(): Service {
    return (
      this.user.stage.swarm.cluster.view((tx) => tx.find('service', by.name(SERVICE)))[0] ?? assert.fail('no service')
    );
  }

  #swarmctl(line: string): Attempt {
    return async (ids) => (await this.user.run(`${line} --lose ${ids}`)).text;
  }

  #deploy({ tag, volume, target, password }: Version): Attempt {
    const volumes = [{ type: 'volume' as const, source: volume, target }];
    const app = { image: `app:${tag}`, restart: 'always', environment: { ADMIN_PASSWORD: password }, volumes };
    const file: ComposeFile = { services: { app }, volumes: { [volume]: {} } };
    const path = () => this.user.stage.swarm.checkOut({ file, tracked: [] }, LAPTOP_DIRECTORY);
    return (ids) => this.#swarmctl(`stack deploy ${PROJECT} --file ${path()}`)(ids);
  }

  /** Without a version, it rolls the service back. That takes no label, so the user runs what the refusal says. */
  #dockerUpdate(version?: Version): Attempt {
    const { stage, habits } = this.user;
    let asked: string | undefined;
    return async (ids) => {
      const isAsked = ids === asked;
      if (version === undefined && isAsked) return this.#swarmctl(`service rollback ${SERVICE}`)(ids);
      const service = this.#service;
      for (const { name, node } of isAsked ? stage.writers.served : [])
        if (ids.startsWith(`${name}@`)) stage.judge.hear(create(DataLossSchema, { name, hostname: node }));
      habits.note?.(`> docker service update ${JSON.stringify(version ?? 'previous')} with ${ids}`);
      const docker = DockerClient.of(stage.swarm.cluster.manager) ?? assert.fail('no manager');
      const spec = version && withLabels(specWith(service, version), { [LOSE_LABEL]: ids });
      const output = await stage.swarm.cluster.wait(docker.update(service, spec).then(String, errorText));
      assert(this.#service.spec?.annotations?.labels[LOSE_LABEL] === undefined, 'the label was stored');
      asked = printedIds(output);
      return output;
    };
  }
}

function versionOf({ spec }: Service): Version {
  const { image = '', mounts = [], env = [] } = containerOfSpec(spec?.task) ?? {};
  return {
    tag: Number(/:(\d+)/.exec(image)?.[1]),
    volume: mounts[0]?.source.slice(PROJECT.length + 1) ?? '',
    target: mounts[0]?.target ?? '',
    password: env.find((one) => one.startsWith('ADMIN_PASSWORD='))?.split('=')[1] ?? '',
  };
}

function specWith({ spec }: Service, { tag, volume, target, password }: Version) {
  const container = containerOfSpec(spec?.task);
  assert(spec?.task !== undefined && container !== undefined);
  const mounts = container.mounts.map((mount) => ({ ...mount, source: `${PROJECT}_${volume}`, target }));
  const value = { ...container, image: `app:${tag}`, mounts, env: [`ADMIN_PASSWORD=${password}`] };
  return { ...spec, task: { ...spec.task, runtime: { case: 'container' as const, value } } };
}
