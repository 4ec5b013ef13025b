import assert from 'node:assert';

import { randomInt } from '../../../src/base/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { DATA_PATH, IMAGE, mount } from '../careless/project.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import { NODES } from './rules.js';
import { SimStage } from './stage.js';

const EVENTS_PER_SEED = 8;

/** Longer than the swarm takes to notice a lost node, and to start its tasks elsewhere. */
const OUTAGE_MS = 40_000;

interface ShownNode {
  readonly Version: { readonly Index: number };
  readonly Spec: object;
}

/**
 * A user who has only the `docker` command, and has never heard of our labels, runs a database and a service with a
 * volume for each replica. Nothing that happens is a consent to a loss.
 */
export async function runStackFiles(options: SeedOptions): Promise<{ readonly trace: readonly string[] }> {
  return runSeed(options, async (note) => {
    const random = new SeededRandom(options.seed);
    const stage = new SimStage(random.fork(), note);
    const pick = <T>(choices: readonly T[]): T => choices[randomInt(random, choices.length)] as T;
    let version = 0;
    const deploy = () => docker(stage, 'stack deploy --compose-file - shop', stackFile(++version));
    const events: Record<string, (node: string) => Promise<unknown>> = {
      release: deploy,
      'remove and deploy': async () => {
        await docker(stage, 'stack rm shop');
        await stage.pass(pick([0, 10_000]));
        await deploy();
      },
      drain: async (node) => {
        await setAvailability(stage, node, 'drain');
        await stage.pass(OUTAGE_MS);
        await setAvailability(stage, node, 'active');
      },
      'power cut': async (node) => {
        await stage.cutPower(node);
        await stage.pass(OUTAGE_MS);
        await stage.boot(node);
      },
      crash: async (node) => {
        const executor = stage.executorOf(node);
        for (const id of executor.running()) executor.crash(id, 1);
      },
      'new leader': () => stage.changeLeader(),
    };
    try {
      await stage.start();
      await deploy();
      for (let count = 0; count < EVENTS_PER_SEED; count++) {
        await stage.pass(pick([2_000, 20_000]));
        const [[name, happen], node] = [pick(Object.entries(events)), pick(NODES)];
        stage.note(`# ${name}, ${node}`);
        await happen(node);
      }
      await stage.until('all replicas to run', () => stage.rules.served().length === 3);
    } finally {
      stage.note('# the end');
      await stage.world.stop();
    }
  });
}

function stackFile(version: number): object {
  const environment = { VERSION: `${version}` };
  return {
    services: {
      db: { image: IMAGE, environment, volumes: [mount('pg', DATA_PATH)] },
      kv: { image: 'kv:1', environment, volumes: [mount('kv', '/kv')], deploy: { replicas: 2 } },
    },
    volumes: { pg: { name: 'shop_pg' }, kv: { name: 'shop_kv-{{.Task.Slot}}' } },
  };
}

async function docker(stage: SimStage, line: string, file?: object): Promise<void> {
  const { code, text } = await stage.docker(line.split(' '), JSON.stringify(file));
  assert.equal(code, 0, `docker ${line} is refused without need: ${text}`);
}

async function setAvailability(stage: SimStage, node: string, Availability: string): Promise<void> {
  const { Version, Spec } = JSON.parse((await stage.request('GET', `/nodes/${node}`)).text) as ShownNode;
  const path = `/nodes/${node}/update?version=${Version.Index}`;
  const { status, text } = await stage.request('POST', path, { ...Spec, Availability });
  assert.equal(status, 200, text);
}
