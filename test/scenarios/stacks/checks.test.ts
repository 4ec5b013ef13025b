// The table of all ways to change a service, and of all checks. A new way or check needs an answer in each of its cells.
import { assert, describe, expect, it } from 'vitest';

import {
  create,
  Deployments,
  Mount_Type,
  NAMESPACE_LABEL,
  ServiceSpecSchema,
  type Service,
  type ServiceSpec,
} from '../../../src/api/index.js';
import { errorText, NEVER } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import type { ActionContext } from '../../../src/dashboard/action-context.js';
import { planAction } from '../../../src/dashboard/actions.js';
import { managerAt } from '../../../src/dashboard/manager.js';
import { maskedManagers } from '../../../src/dashboard/mask.js';
import type { Action } from '../../../src/dashboard/model/details.js';
import { CHECKS, type CheckName } from '../../../src/features/deployments/manager/checks/checks.js';
import { lossesOfPlan, refusalOf } from '../../../src/features/deployments/manager/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { lossIds, parseLossIds } from '../../../src/specs/losses.js';
import { by } from '../../../src/store/index.js';
import { DockerClient } from '../harness/docker-client.js';
import { PasswordSwarm } from './password-swarm.js';
import { RestoreSwarm } from '../backups/restore-swarm.js';

interface Settings {
  readonly image?: string;
  readonly env?: string[];
  readonly replicas?: bigint;
  readonly volume?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly constraints?: string[];
  readonly hasSecret?: boolean;
}

/** A change of one service that a check must find. The service has had these settings before, in revision 1. */
interface Mistake {
  readonly service: keyof typeof SHOP;
  readonly settings: Settings;
  /** The same for `swarmctl service update`. */
  readonly flags: string;
  readonly words: RegExp;
  /** Commands that run before the change. */
  readonly before?: readonly string[];
  /** What a restore says before its question, after the same change. */
  readonly restore?: (shop: PasswordSwarm) => Promise<string>;
  readonly answers: Readonly<Record<WayName, Answer>>;
}

/** `passes`: the way is tried, and says nothing. `cannot`: the way cannot make such a change. */
type Answer = 'refuses' | 'warns' | `passes: ${string}` | `cannot: ${string}`;

interface Outcome {
  readonly isRefused: boolean;
  readonly said: string;
}

const SHOP = {
  db: {
    image: 'postgres:17',
    env: ['POSTGRES_PASSWORD=sesame'],
    volume: 'shop_pg',
    labels: { 'com.swarmkit.data': 'stay' },
  },
  web: { image: 'web:1', env: ['DB_PASSWORD=sesame'], labels: { 'com.swarmkit.after': 'mail_relay' } },
} satisfies Record<string, Settings>;

const ROUTER = { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': 'Host(`shop`)' };

/** The ways that really change the service come last. */
const WAYS = {
  deployment: (stage) => stage.plan(['db', 'web']),
  'partial deployment': (stage) => stage.plan([stage.mistake.service]),
  'stack rollback': (stage) => stage.decline('stack rollback shop --to 1'),
  'stack rollback by label': (stage) =>
    stage.decline(`service update ${stage.name} --label-add com.swarmkit.stack.rollback=1`),
  'service update': (stage) => stage.decline(`service update ${stage.name} ${stage.mistake.flags}`),
  'service rollback': (stage) => stage.decline(`service rollback ${stage.name}`),
  'service scale': (stage) => stage.decline(`service scale ${stage.name}=${stage.replicas}`),
  'dashboard: stack rollback': (stage) => stage.dashboard({ kind: 'rollback-stack', stack: 'shop', revision: 1 }),
  'dashboard: service rollback': (stage) => stage.dashboard({ kind: 'rollback', service: stage.service.id }),
  'dashboard: scale': (stage) =>
    stage.dashboard({ kind: 'scale', service: stage.service.id, replicas: stage.replicas }),
  'docker service rollback': (stage) => stage.docker('rollback'),
  'docker service update': (stage) => stage.docker('update'),
  restore: async ({ mistake }) => ({
    isRefused: false,
    said: (await mistake.restore?.(await PasswordSwarm.start())) ?? '',
  }),
} satisfies Record<string, (stage: Stage) => Promise<Outcome>>;

type WayName = keyof typeof WAYS;

const deployments = (answer: Answer) => ({ deployment: answer, 'partial deployment': answer });
const stackRollbacks = (answer: Answer) => ({
  'stack rollback': answer,
  'stack rollback by label': answer,
  'dashboard: stack rollback': answer,
});
const serviceRollbacks = (answer: Answer) => ({ 'service rollback': answer, 'dashboard: service rollback': answer });
const scalings = (answer: Answer) => ({ 'service scale': answer, 'dashboard: scale': answer });

const ALL_WARN = {
  ...deployments('warns'),
  ...stackRollbacks('warns'),
  ...serviceRollbacks('warns'),
  ...scalings('warns'),
  'service update': 'warns',
  'docker service rollback': 'warns',
  'docker service update': 'warns',
} as const;

const ALL_REFUSE = Object.fromEntries(Object.keys(ALL_WARN).map((way) => [way, 'refuses'])) as Record<
  keyof typeof ALL_WARN,
  Answer
>;

/** A single update must name what would refuse a deployment. */
const UPDATES_REFUSE = { 'service update': 'refuses', 'docker service update': 'refuses' } as const;

const NOT_BY_SCALING = scalings('cannot: it changes only the number of tasks');
const NOT_BY_RESTORE = { restore: 'cannot: it changes no spec' } as const;

const TABLE: Readonly<Record<CheckName, Mistake>> = {
  'missing object': {
    service: 'web',
    settings: { hasSecret: true },
    flags: '--secret-add key',
    before: ['secret rm key'],
    words: /would need the removed secret key|secret.*not found/,
    answers: {
      ...deployments('refuses'),
      ...stackRollbacks('refuses'),
      ...serviceRollbacks('refuses'),
      ...NOT_BY_SCALING,
      ...NOT_BY_RESTORE,
      'stack rollback by label': 'warns',
      'service update': 'refuses',
      'docker service rollback': 'warns',
      'docker service update': 'refuses',
    },
  },
  'second server': {
    service: 'db',
    settings: { replicas: 2n },
    flags: '--replicas 2',
    words: /2 replicas of shop_db would serve/,
    answers: {
      ...ALL_WARN,
      ...deployments('refuses'),
      ...serviceRollbacks('refuses'),
      ...scalings('refuses'),
      ...NOT_BY_RESTORE,
      'service update': 'refuses',
    },
  },
  'Traefik name': {
    service: 'web',
    settings: { labels: ROUTER },
    flags: '--label-add traefik.enable=true --label-add traefik.http.routers.web.rule=shop',
    before: [
      'service create --name traefik --image traefik:3 --network net --env TRAEFIK_PROVIDERS_SWARM=true',
      'service create --name blog --image blog --network net --label traefik.enable=true --label traefik.http.routers.web.rule=blog',
    ],
    words: /both define Traefik's router web/,
    answers: { ...ALL_WARN, ...deployments('refuses'), ...UPDATES_REFUSE, ...NOT_BY_SCALING, ...NOT_BY_RESTORE },
  },
  'full network': {
    service: 'web',
    settings: { replicas: 12n },
    flags: '--replicas 12',
    words: /network net has 13 addresses/,
    answers: { ...ALL_WARN, ...deployments('refuses'), ...NOT_BY_RESTORE },
  },
  'no node': {
    service: 'web',
    settings: { constraints: ['node.labels.gone==yes'] },
    flags: '--constraint node.labels.gone==yes',
    words: /no node can take the replacements of the running tasks of shop_web/,
    answers: {
      ...ALL_WARN,
      ...deployments('refuses'),
      ...UPDATES_REFUSE,
      ...scalings('cannot: it replaces no task'),
      'stack rollback by label': 'passes: the request has only the spec of one service for the scheduler',
      restore: 'cannot: it refuses a node on which the services of the volume cannot run',
    },
  },
  'stopped dependency': {
    service: 'web',
    settings: { image: 'web:2', replicas: 2n },
    flags: '--image web:2',
    before: ['stack stop mail'],
    words: /mail_relay, which is stopped: first run swarmctl stack start mail/,
    answers: { ...ALL_WARN, ...deployments('refuses'), restore: 'cannot: it starts no service that was stopped' },
  },
  'weak group': {
    service: 'web',
    settings: { labels: { 'com.swarmkit.member-of': 'web' } },
    flags: '--label-add com.swarmkit.member-of=web',
    words: /web is the only member of web/,
    answers: { ...ALL_WARN, ...scalings('passes: without the label, there is no group'), ...NOT_BY_RESTORE },
  },
  loss: {
    service: 'web',
    settings: { env: ['DB_PASSWORD='] },
    flags: '--env-add DB_PASSWORD=',
    words: /removes the password in DB_PASSWORD of shop_web/,
    answers: { ...ALL_REFUSE, ...NOT_BY_SCALING, ...NOT_BY_RESTORE },
  },
  'major version': {
    service: 'db',
    settings: { image: 'postgres:15' },
    flags: '--image postgres:15',
    words: /PostgreSQL 15 cannot open the files of version 17 in shop_pg/,
    answers: { ...ALL_REFUSE, ...NOT_BY_SCALING, ...NOT_BY_RESTORE },
  },
  password: {
    service: 'db',
    settings: { env: ['POSTGRES_PASSWORD=other'] },
    flags: '--env-add POSTGRES_PASSWORD=other',
    words: /reads POSTGRES_PASSWORD only at its first start|gets the passwords of the backup/,
    restore: async (shop) => {
      await shop.store('other');
      await shop.deploy(['db', 'web'], true);
      return shop.restore('--method files');
    },
    answers: { ...ALL_REFUSE, ...NOT_BY_SCALING, restore: 'warns' },
  },
  volume: {
    service: 'db',
    settings: { volume: 'shop_pg2' },
    flags: '--volume shop_pg2:/var/lib/postgresql/data',
    words: /db changes from volume shop_pg to shop_pg2/,
    answers: { ...ALL_REFUSE, ...NOT_BY_SCALING, restore: 'cannot: the volume keeps its name' },
  },
};

/** The stack `shop` as it should be, with the mistake as its first revision and as the service's previous spec. */
class Stage {
  readonly swarm = new RestoreSwarm(1);
  readonly cluster = this.swarm.cluster;
  #secretId = '';

  constructor(readonly mistake: Mistake) {}

  get name(): string {
    return `shop_${this.mistake.service}`;
  }

  get replicas(): number {
    return Number(this.mistake.settings.replicas);
  }

  get service(): Service {
    const [service] = this.cluster.view((tx) => tx.find('service', by.name(this.name)));
    assert(service !== undefined);
    return service;
  }

  async prepare(): Promise<void> {
    const { swarm, cluster } = this;
    await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
    await swarm.succeed('network create --name net --subnet 10.9.0.0/28');
    this.#secretId = (await swarm.succeed('secret create key --file /restic.env')).out.trim();
    await swarm.succeed(`service create --name mail_relay --image relay --label ${NAMESPACE_LABEL}=mail`);
    for (const name of ['db', 'web'] as const) {
      await cluster.wait(cluster.control().createService({ spec: this.#specOf(name, true) }, { signal: NEVER }));
    }
    await this.#correct();
    for (const command of this.mistake.before ?? []) await swarm.succeed(command);
  }

  async plan(names: readonly (keyof typeof SHOP)[]): Promise<Outcome> {
    const items = names.map((name) => ({ object: { case: 'service', value: this.#specOf(name, true) } }) as const);
    const request = ReadableStream.from([{ stack: 'shop', declared: { items } }]);
    const plan = await this.cluster.wait(createClient(Deployments, this.#dial()).planStack(request, { signal: NEVER }));
    const refusal = refusalOf(plan);
    return {
      isRefused: refusal !== undefined || lossIds(lossesOfPlan(plan)).length > 0,
      said: refusal?.message ?? plan.steps.flatMap(({ risks }) => risks).join(),
    };
  }

  /** Runs a command at a terminal, and answers no. */
  async decline(command: string): Promise<Outcome> {
    const { specVersion } = this.service;
    const { code, err } = await this.swarm.run(`${command} --detach`, 'n');
    if (code === 0) await this.#correct();
    else expect(this.service.specVersion).toEqual(specVersion);
    // A warning without a question does not count.
    return { isRefused: code !== 0 && !err.includes('[y/N]'), said: code === 0 ? '' : err };
  }

  async dashboard(action: Action): Promise<Outcome> {
    const manager = maskedManagers(() => managerAt(this.#dial()))();
    const context = { manager, actor: { name: 'ann', isUser: false }, signal: NEVER } as ActionContext;
    const plan = planAction(action, context);
    const outcome = await this.#outcomeOf(plan.then(({ warnings }) => warnings));
    return { ...outcome, isRefused: outcome.isRefused || (await plan).losses !== undefined };
  }

  async docker(verb: 'update' | 'rollback'): Promise<Outcome> {
    const docker = DockerClient.of(this.cluster.manager);
    assert(docker !== undefined);
    const spec = verb === 'update' ? this.#specOf(this.mistake.service, true) : undefined;
    const outcome = await this.#outcomeOf(docker.update(this.service, spec));
    await this.#correct();
    return outcome;
  }

  #outcomeOf(warnings: Promise<readonly string[]>): Promise<Outcome> {
    return this.cluster.wait(
      warnings.then(
        (lines) => ({ isRefused: false, said: lines.join('\n') }),
        (error: unknown) => ({ isRefused: true, said: errorText(error) }),
      ),
    );
  }

  async #correct(): Promise<void> {
    await this.cluster.step(20_000);
    const { id, meta } = this.service;
    const request = { serviceId: id, serviceVersion: meta?.version, spec: this.#specOf(this.mistake.service, false) };
    const update = (lose: string[]) => this.cluster.control().updateService({ ...request, lose }, { signal: NEVER });
    await this.cluster.wait(update([]).catch((error: unknown) => update(parseLossIds(printedIds(errorText(error))))));
    await this.cluster.step(20_000);
  }

  #dial() {
    return this.cluster.network.host(this.cluster.manager.host).dialSocket(CONTROL_SOCKET);
  }

  #specOf(name: keyof typeof SHOP, hasMistake: boolean): ServiceSpec {
    const changes = hasMistake && name === this.mistake.service ? this.mistake.settings : {};
    const settings: Settings = { ...SHOP[name], ...changes };
    const { image = '', env = [], replicas = 1n, volume, labels, constraints = [], hasSecret } = settings;
    const mounts = volume ? [{ type: Mount_Type.VOLUME, source: volume, target: '/var/lib/postgresql/data' }] : [];
    const file = { case: 'file', value: { name: 'key', uid: '0', gid: '0' } } as const;
    const secrets = hasSecret ? [{ secretId: this.#secretId, secretName: 'key', target: file }] : [];
    const [network] = this.cluster.view((tx) => tx.find('network', by.name('net')));
    const ofStack = { [NAMESPACE_LABEL]: 'shop', 'com.swarmkit.stack.revisions': '10' };
    return create(ServiceSpecSchema, {
      annotations: { name: `shop_${name}`, labels: { ...ofStack, ...labels } },
      mode: { case: 'replicated', value: { replicas } },
      task: {
        runtime: { case: 'container', value: { image, env, mounts, secrets } },
        networks: [{ target: network?.id ?? '' }],
        placement: { constraints },
      },
    });
  }
}

describe.each(Object.keys(CHECKS) as CheckName[])('the check for "%s"', (check) => {
  it('has an answer for every way, and each way keeps to it', { timeout: 120_000 }, async () => {
    const mistake = TABLE[check];
    expect(Object.keys(mistake.answers).sort()).toEqual(Object.keys(WAYS).sort());
    const stage = new Stage(mistake);
    await stage.prepare();
    for (const way of Object.keys(WAYS) as WayName[]) {
      const [expected] = mistake.answers[way].split(':');
      if (expected === 'cannot') continue;
      const { isRefused, said } = await WAYS[way](stage);
      const found = mistake.words.test(said) ? (isRefused ? 'refuses' : 'warns') : 'passes';
      expect.soft(found, `${way}: ${said}`).toBe(expected);
      expect(said).not.toContain('sesame');
    }
  });
});
