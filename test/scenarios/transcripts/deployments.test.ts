import { checkoutOf, CRASHING_TAG, HANGING_TAG, PROJECT, type Checkout } from '../takeovers/project.js';
import { loseNode } from './shop.js';
import { transcript, type Scene } from './transcript.js';

interface Version {
  readonly tag?: string;
  readonly migration?: string;
  readonly password?: string;
  readonly greeting?: string;
  readonly hasHealthCheck?: boolean;
}

/** Five services, of which `migrate` is a job. */
function shop(version: Version = {}): Checkout {
  const { tag = '1', migration = '1', password = 'first', greeting = 'hello', hasHealthCheck } = version;
  const { file, tracked } = checkoutOf({ tag });
  const { db, web } = file.services;
  const after = (name: string, condition: string) => ({ depends_on: { [name]: { condition } } });
  const services = {
    db: { ...db, environment: { POSTGRES_PASSWORD: password } },
    cache: { image: 'cache:1', restart: 'always' },
    migrate: { image: `migrate:${migration}`, restart: 'no', ...after('db', 'service_started') },
    web: {
      ...web,
      environment: { GREETING: greeting },
      ...(hasHealthCheck && { healthcheck: { test: ['CMD', 'true'] } }),
      ports: [{ target: 80, published: '8080' }],
      ...after('migrate', 'service_completed_successfully'),
    },
    worker: { image: 'worker:1', restart: 'always', environment: { GREETING: greeting }, deploy: { replicas: 3 } },
  };
  return { file: { ...file, services } as Checkout['file'], tracked };
}

function setUp(scene: Scene): void {
  scene.swarm.hasRegistry = true;
  scene.script = ({ serviceAnnotations, spec }) => {
    if (serviceAnnotations?.name !== 'shop_migrate') return {};
    const isBroken = spec?.runtime.case === 'container' && spec.runtime.value.image.startsWith('migrate:broken');
    const logs = ['applying 2-paid.sql', 'ERROR: relation "odrers" does not exist'];
    return { runMs: 2_000, ...(isBroken && { exitCode: 3, logs }) };
  };
}

async function deployed(scene: Scene, checkout = shop()): Promise<void> {
  setUp(scene);
  scene.checkOut(checkout);
  await scene.prepare('stack deploy shop --yes');
}

transcript('deploy-first', async (scene) => {
  setUp(scene);
  scene.checkOut(shop());
  await scene.run('stack deploy shop', { typed: ['y'] });
  scene.say('Nothing has changed since.');
  await scene.run('stack deploy shop --yes');
});

transcript('deploy-change', async (scene) => {
  await deployed(scene);
  scene.checkOut(shop({ tag: '2', password: 'second', greeting: 'hi' }));
  scene.say('The image of web, a greeting and the password of the database change.');
  await scene.run('stack deploy shop --yes');
  scene.say('The password stays as it was.');
  scene.checkOut(shop({ tag: '2', greeting: 'hi' }));
  await scene.run('stack deploy shop', { typed: ['y'] });
  await scene.run('stack rollback shop --yes');
});

transcript('deploy-verbose', async (scene) => {
  await deployed(scene, checkoutOf());
  scene.checkOut(checkoutOf({ tag: '2' }));
  await scene.run('stack deploy shop --yes --verbose');
});

transcript('deploy-failed-migration', async (scene) => {
  await deployed(scene);
  scene.checkOut(shop({ tag: '2', migration: 'broken' }));
  await scene.run('stack deploy shop --yes');
});

transcript('deploy-crash', async (scene) => {
  await deployed(scene);
  scene.checkOut(shop({ tag: CRASHING_TAG }));
  await scene.run('stack deploy shop --yes');
  await scene.run('stack rollback shop --to 1');
});

transcript('deploy-slow', async (scene) => {
  await deployed(scene, shop({ hasHealthCheck: true }));
  scene.checkOut(shop({ tag: HANGING_TAG, hasHealthCheck: true }));
  scene.say('The new web never becomes healthy.');
  await scene.run('stack deploy shop --yes --timeout 50s');
  scene.say('The user presses Ctrl-C.');
  await scene.run('stack follow shop', { meanwhile: { after: /> web/, act: (pressCtrlC) => pressCtrlC() } });
});

transcript('deploy-refused', async (scene) => {
  await deployed(scene);
  const { file, tracked } = shop();
  const cache = { image: 'cache:2', deploy: { placement: { constraints: ['node.labels.disk==ssd'] } } };
  scene.checkOut({ file: { ...file, services: { ...file.services, cache } }, tracked });
  scene.say('No node has the label that cache asks for.');
  await scene.run('stack deploy shop --yes');
  scene.swarm.shell.files.set('/restic.env', 'RESTIC_PASSWORD=a');
  await scene.prepare('secret create shop-restic --file /restic.env');
  const pg = { name: 'shop_pg', labels: { 'com.swarmkit.backup': '0 3 * * *' } };
  scene.checkOut({ file: { ...file, volumes: { ...file.volumes, pg } }, tracked });
  scene.say('The volume pg gets the label for backups.');
  await scene.run('stack deploy shop --yes --backup');
});

transcript('deploy-many', async (scene) => {
  const many = (tag: string, deploy = {}): Checkout => {
    const services = Array.from(
      { length: 15 },
      (_, at) => [`worker${at + 10}`, { image: `worker:${tag}`, deploy }] as const,
    );
    return { file: { services: Object.fromEntries(services), volumes: {} }, tracked: [] };
  };
  await deployed(scene, many('1'));
  scene.checkOut(many('2'));
  await scene.run('stack deploy shop --plan');
  scene.checkOut(many('1', { placement: { constraints: ['node.labels.disk==ssd'] } }));
  await scene.run('stack deploy shop --plan');
});

/** The members of a database, each with a volume of its own. */
function members(count: number, tag: string, deploy: object = {}): Checkout {
  const names = Array.from({ length: count }, (_, at) => `db${at + 1}`);
  const member = (name: string) => ({
    image: `member:${tag}`,
    restart: 'always',
    healthcheck: { test: ['CMD', 'true'] },
    volumes: [{ type: 'volume' as const, source: name, target: '/data' }],
    deploy: { labels: { 'com.swarmkit.member-of': 'db' }, ...deploy },
  });
  const services = Object.fromEntries(names.map((name) => [name, member(name)]));
  return { file: { services, volumes: Object.fromEntries(names.map((name) => [name, {}])) }, tracked: [] };
}

transcript('deploy-members', async (scene) => {
  const { cluster } = scene.swarm;
  await deployed(scene, members(3, '1'));
  scene.checkOut(members(3, '2'));
  await scene.run('stack deploy shop --plan');
  await loseNode(scene, 'w3');
  await scene.run('stack deploy shop db1 --plan --verbose');
  scene.say('It comes back while the deployment waits.');
  const comeBack = () => cluster.start(scene.swarm.machine('w3'));
  await scene.run('stack deploy shop --yes', { meanwhile: { after: /> db.*w3/, act: comeBack } });
  await loseNode(scene, 'w3');
  scene.say('No node has the label that the members now ask for.');
  scene.checkOut(members(3, '2', { placement: { constraints: ['node.labels.disk==ssd'] } }));
  await scene.run('stack deploy shop --plan');
});

transcript('deploy-preview', async (scene) => {
  setUp(scene);
  scene.checkOut(checkoutOf());
  await scene.run('stack deploy pr7 --preview 3d --yes');
  await scene.run('stack rm pr7');
});

transcript('takeover', async (scene) => {
  const { file, tracked } = checkoutOf();
  const { web } = file.services;
  const volumes = web?.volumes?.filter(({ source }) => source !== undefined);
  const checkout = { file: { ...file, services: { ...file.services, web: { ...web, volumes } } }, tracked } as Checkout;
  setUp(scene);
  await scene.swarm.composeUp('w2', checkout);
  scene.checkOut(checkout);
  await scene.run(`stack deploy ${PROJECT} --adopt --yes`);
  scene.say('Three volumes move away, and then the user goes back to Compose.');
  await scene.prepare(`data move ${PROJECT}_pg --to w3`);
  await scene.prepare(`data move ${PROJECT}_uploads ${PROJECT}_folder.conf --to w3`);
  await scene.run(`stack rm ${PROJECT} --to-compose --yes`);
});

transcript('takeover-failed', async (scene) => {
  setUp(scene);
  await scene.swarm.composeUp('w2');
  scene.checkOut(checkoutOf({ tag: CRASHING_TAG }));
  await scene.run(`stack deploy ${PROJECT} --adopt --yes`);
});

transcript('stack-stop', async (scene) => {
  await deployed(scene);
  await scene.run('stack stop shop');
  await scene.run('stack start shop');
  await scene.run('stack restart shop web');
  await scene.prepare('stack stop shop cache');
  scene.script = () => ({ runMs: 300, exitCode: 1, logs: ['cannot open /data/dump.rdb'] });
  await scene.run('stack start shop cache --timeout 15s');
});

transcript('stack-rm', async (scene) => {
  await deployed(scene);
  await scene.run('stack rm shop');
  await scene.run('stack follow shop');
  await scene.run('stack rm shop --volumes', { typed: ['y'] });
});
