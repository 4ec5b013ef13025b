// Plays docs/operate/high-availability.md with its own commands. Each step begins and ends with a whole swarm, so `-t`
// can choose any of them.
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';

import { RECOVERY, type Customer } from '../../support/high-availability/customer.js';
import { commandsOf, MOVING_BASE, PREVIEW, PREVIEW_HOST, Shop } from '../../support/high-availability/shop.js';
import { useSteps } from '../../support/lab/journey.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { useServers } from '../../support/installation/servers.js';
import type { SystemdMachine } from '../../support/installation/systemd-machine.js';

const STEP_TIMEOUT_MS = 1_200_000;
const ROLLBACK = 'swarmctl stack rollback';
const UPLOAD = '/cgi-bin/uploads/logo.txt';

/** Far above the 1 MiB by which Patroni's default lets a standby lag, even if its last report is two seconds old. */
const LAG_BYTES = 32 * 1024 * 1024;
/** A gigabyte, which takes minutes to reach two standbys at 100 Mbit/s. */
const BULK_WRITE = "CREATE TABLE bulk AS SELECT repeat('x', 1000) FROM generate_series(1, 1000000)";
const SORT_ORDERS = "SELECT item FROM orders WHERE item IN ('Zebra', 'apple', 'banana', 'éclair') ORDER BY item";

/** Like the image postgres:17, it takes the locale of its database from LANG. */
const OLD_DATABASE = `services:
  db:
    image: ${MOVING_BASE}
    environment: { LANG: en_US.utf8, PGDATA: /data, PATH: /usr/lib/postgresql/17/bin:/usr/bin }
    command:
      - sh
      - -ec
      - localedef --inputfile en_US --charmap UTF-8 en_US.utf8;
        install -d -o postgres /data /run/postgresql;
        exec setpriv --reuid postgres sh -ec 'initdb --no-sync; exec postgres'
    volumes: [pg:/data]
    healthcheck: { test: pg_isready --host 127.0.0.1 --username postgres, interval: 5s, retries: 60 }
volumes:
  pg:
`;

const SERVICES = ['db1', 'db2', 'db3', 'etcd1', 'etcd2', 'etcd3', 'migrate', 'web'];
const ON_NODE2 = { deploy: { placement: { constraints: ['node.hostname == node2'] } } };
const PREVIEW_FILE = JSON.stringify({ services: Object.fromEntries(SERVICES.map((name) => [name, ON_NODE2])) });

requires({
  root: true,
  dockerd: true,
  netns: true,
  systemd: true,
  ssh: true,
  newestClients: true,
  newestEngine: true,
  https: true,
  restic: true,
  patroni: true,
})('examples/shop-ha on three servers', () => {
  const servers = useServers(3);
  const shop = new Shop(servers);
  const step = useSteps(STEP_TIMEOUT_MS);
  /** Every order that the site has acknowledged. */
  const acknowledged = ['tea'];
  const figures: string[] = [];

  async function expectAllOrders(node: SystemdMachine): Promise<void> {
    const rows = new Set((await shop.curl(node)).split('\n'));
    expect(acknowledged.filter((item) => !rows.has(item))).toEqual([]);
  }

  /** Lets a customer order through all servers during the event. Afterwards, no order may be missing. */
  async function whileOrdering(event: string, play: (customer: Customer) => Promise<void>): Promise<void> {
    await using customer = shop.startCustomer();
    const nodes = shop.nodes;
    await customer.isServedBy(nodes);
    await play(customer);
    await shop.isWhole();
    await customer.isServedBy(shop.nodes.filter((node) => nodes.includes(node)));

    const orders = customer.acknowledged;
    acknowledged.push(...orders.map(({ item }) => item));
    const figure = `${event}: ${orders.length} orders, ${customer.pauseWords}\n`;
    figures.push(figure);
    process.stderr.write(figure);
    for (const node of shop.nodes) await expectAllOrders(node);
    await expectVerdict(shop.node(1), 'takes orders');
  }

  /** The doctor must report a critical problem exactly when this server takes no orders. */
  function expectVerdict(node: SystemdMachine, verdict: 'takes orders' | 'warns' | 'is down'): Promise<void> {
    return eventually(async () => {
      const problems = await shop.problems(node);
      const takesOrders = await shop.curl(node, '/', '--data probe').then(
        () => true,
        () => false,
      );
      const isCritical = problems.some(({ severity }) => severity === 'critical');
      const isDown = verdict === 'is down';
      const said = problems.map(({ severity, what }) => `${severity}: ${what}`).join('\n');
      expect({ takesOrders, isCritical }, said).toEqual({ takesOrders: !isDown, isCritical: isDown });
      if (verdict === 'warns') expect(said).toMatch(/shop_db\d/);
    }, RECOVERY);
  }

  /** Waits until the others take orders, and the doctor has noticed the missing members. */
  async function survives(customer: Customer, lost: SystemdMachine): Promise<void> {
    const others = shop.without(lost);
    await customer.isServedBy(others);
    for (const node of others) await expectVerdict(node, 'warns');
  }

  beforeAll(async () => {
    await shop.prepare();
    await shop.follow(commandsOf('Deploy the example'));
  }, STEP_TIMEOUT_MS);

  beforeEach(({ onTestFailed }) => onTestFailed(() => shop.showState()));
  afterAll(() => void process.stderr.write(figures.join('')));

  step('has one member of each group on each node, shares uploads, and restores its backups in a test', async () => {
    await shop.isWhole();
    await shop.curl(shop.node(1), UPLOAD, '--data logo');
    for (const node of shop.nodes) expect(await shop.curl(node, UPLOAD)).toBe('logo');
    await shop.run('swarmctl data restore --test shop_db1');
    // On a busy machine, the doctor may warn about stalled managers.
    const problems = await shop.problems(shop.node(1));
    expect(problems.filter(({ subject }) => subject.startsWith('shop'))).toEqual([]);
  });

  step('takes in an existing database, which sorts its text as before', async () => {
    const inOld = 'swarmctl stack exec shop db psql --username postgres --no-align --tuples-only';
    const items = ['tea', 'Zebra', 'éclair', 'apple', 'banana'];
    await shop.run(`cat >compose.override.yaml <<'END'\n${OLD_DATABASE}END
      swarmctl stack deploy --yes shop
      ${inOld} --file - <app/migrations/1-orders.sql
      ${inOld} --command "INSERT INTO orders (item) VALUES ${items.map((item) => `('${item}')`).join()}"
      rm compose.override.yaml`);
    const sorted = await shop.run(`${inOld} --command "${SORT_ORDERS}"`);
    expect(sorted).toBe('apple\nbanana\néclair\nZebra');

    await shop.follow(commandsOf('Move an existing database in'));
    expect(await shop.curl(shop.node(2), '/', '--data new')).toBe(['shop 1', ...items, 'new'].join('\n'));
    for (const node of shop.nodes) expect(await shop.inDatabase(node, `psql -Atc "${SORT_ORDERS}"`)).toBe(sorted);
    acknowledged.push(...items, 'new');
  });

  step('replaces no member for a change to the shop, although Debian has published a new image', async () => {
    await shop.isWhole();
    const members = await shop.memberContainers();
    const publish = `docker run --name next ${MOVING_BASE} touch /published
      docker commit next ${MOVING_BASE}; docker rm next`;
    for (const node of shop.nodes) await node.ok(publish);
    await shop.run('echo first >app/www/news; swarmctl stack deploy --yes shop');
    await shop.run('swarmctl stack exec shop web test -e /published');
    expect(await shop.curl(shop.node(1), '/news')).toBe('first');
    expect(await shop.memberContainers()).toEqual(members);

    await shop.run("echo second >app/www/news; sed -i.old '1i # changed' patroni/patroni.yml");
    await shop.follow(commandsOf('While a node is down'));
    await shop.run('mv patroni/patroni.yml.old patroni/patroni.yml');
    expect(await shop.curl(shop.node(1), '/news')).toBe('second');
    expect(await shop.memberContainers()).toEqual(members);
  });

  step('survives a power cut of the leader with the primary, and gets a new version meanwhile', async () => {
    const lost = await shop.leader();
    const others = shop.without(lost);
    await shop.movePrimaryTo(lost);
    await whileOrdering('power cut of the leader with the primary', async (customer) => {
      await lost.cutPower();
      await survives(customer, lost);

      const members = await shop.memberContainers(others);
      await shop.run(`echo 'ALTER TABLE orders ADD IF NOT EXISTS paid bool;' >app/migrations/2-paid.sql
        sed -i 's/shop 1/shop 2/; s/FROM orders/& WHERE paid IS NULL/' app/www/cgi-bin/index.cgi
        swarmctl stack deploy --yes shop`);
      for (const node of others) expect(await shop.curl(node)).toMatch(/^shop 2\n/);
      expect(await shop.memberContainers(others)).toEqual(members);
      await survives(customer, lost);

      await servers.boot(lost);
    });
  });

  step('survives a power cut of the primary during a bulk write, on links of 100 Mbit/s', async () => {
    const lost = await shop.leader();
    const [standby = lost] = shop.without(lost);
    await shop.movePrimaryTo(lost);
    await using _limit = await shop.limitLinks('100mbit');
    await whileOrdering('power cut of the primary during a bulk write', async (customer) => {
      await shop.inDatabase(lost, `psql --command "${BULK_WRITE}" >/dev/null 2>&1 &`);
      await eventually(async () => {
        const members = await shop.members(standby);
        expect(members.filter(({ lag }) => Number(lag) > LAG_BYTES)).toHaveLength(2);
      }, RECOVERY);
      customer.noteFault();
      await lost.cutPower();
      await survives(customer, lost);
      await servers.boot(lost);
    });
  });

  step('survives a partition of the leader with the primary, which visitors still reach', async () => {
    const lost = await shop.leader();
    await shop.movePrimaryTo(lost);
    await whileOrdering('partition of the leader with the primary', async (customer) => {
      await shop.isolate(lost);
      await survives(customer, lost);
      await expectVerdict(lost, 'is down');
      await shop.reconnect(lost);
    });
  });

  step('survives a power cut of a follower with a standby', async () => {
    const leader = await shop.leader();
    const [lost = leader] = shop.without(leader);
    await shop.movePrimaryTo(leader);
    await whileOrdering('power cut of a follower with a standby', async (customer) => {
      await lost.cutPower();
      await survives(customer, lost);
      await servers.boot(lost);
    });
  });

  step('takes no orders while two servers are down, and loses none', async () => {
    const left = shop.node(1);
    await whileOrdering('power cut of two servers', async () => {
      for (const node of shop.without(left)) await node.cutPower();
      await expectVerdict(left, 'is down');
      for (const node of shop.without(left)) await servers.boot(node);
    });
  });

  step('keeps taking orders during an update of the database', async () => {
    const commands = commandsOf('Update the database');
    await whileOrdering('update of the database', () => shop.follow(commands.slice(0, -1)));
    for (const node of shop.nodes) expect(await shop.inDatabase(node, "psql -Atc 'SHOW shared_buffers'")).toBe('256MB');

    const containers = async () => (await shop.memberContainers()).flatMap((ids) => ids.split(' '));
    const earlier = await containers();
    await whileOrdering('security updates of all images', () => shop.follow(commands.slice(-1)));
    expect((await containers()).filter((id) => earlier.includes(id))).toEqual([]);
  });

  step(
    'keeps a bad version on one member although a standby crashes, and rolls it back as the doctor says',
    async () => {
      await shop.isWhole();
      await whileOrdering('crash of a standby during a bad update', async (customer) => {
        // The image lacks this library, so PostgreSQL cannot start.
        await shop.run(`sed -i.old 's/parameters: {/& shared_preload_libraries: pgaudit,/' patroni/patroni.yml
        echo 'services: { db1: { deploy: { update_config: { failure_action: pause } } } }' >pause.yaml
        swarmctl stack deploy --yes --detach shop --file compose.yaml --file pause.yaml
        mv patroni/patroni.yml.old patroni/patroni.yml`);
        await shop.offered(ROLLBACK);
        const bad = await shop.configuredWith('pgaudit');
        expect(bad).toHaveLength(1);

        const primary = await shop.primary();
        const container = await shop.healthyDatabase(primary);
        const [standby = primary] = shop.without(primary).filter(({ address }) => !bad.includes(address));
        customer.noteFault();
        await shop.crashDatabase(standby);
        expect(await shop.configuredWith('pgaudit')).toEqual(bad);
        await shop.healthyDatabase(standby);
        await customer.isServedBy(shop.nodes);
        await expectVerdict(primary, 'warns');

        const rollback = await shop.offered(ROLLBACK);
        expect(await shop.configuredWith('pgaudit')).toEqual(bad);
        expect(await shop.healthyDatabase(primary)).toBe(container);
        await shop.run(`${rollback} --yes`);
      });
      expect(await shop.configuredWith('pgaudit')).toEqual([]);
    },
  );

  step("keeps taking orders during a drain of the primary's node, and an upgrade of every swarmd", async () => {
    const [drain = '', activate = '', upgrade = ''] = commandsOf('Maintain a server');
    const drained = shop.node(2);
    await shop.movePrimaryTo(drained);
    await whileOrdering("drain of the primary's node", async (customer) => {
      await shop.follow([drain]);
      expect(await shop.memberContainers([drained])).toEqual(['']);
      await customer.isServedBy(shop.without(drained));
      await expectVerdict(shop.node(1), 'takes orders');
      await shop.follow([activate]);
    });

    const builds = () => Promise.all(shop.nodes.map((node) => node.ok('cat /opt/swarmkit-ts/build.json')));
    const [earlier] = await builds();
    const members = await shop.memberContainers();
    await servers.makePackages();
    await whileOrdering('upgrade of every swarmd', () => shop.follow([upgrade]));
    expect(await builds()).not.toContain(earlier);
    expect(await shop.memberContainers()).toEqual(members);
  });

  step('restarts a standby that crashes while the drain of its node waits', async () => {
    const [primary, waiting] = [shop.node(1), shop.node(3)];
    await shop.movePrimaryTo(primary);
    await whileOrdering('crash of a standby during a waiting drain', async (customer) => {
      await shop.run('swarmctl node drain node2 --wait');
      const said = await shop.run('! swarmctl node drain node3 --wait --timeout 20s 2>&1');
      expect(said).toMatch(/shop_db\d waits for member shop_db\d/);

      customer.noteFault();
      await shop.crashDatabase(waiting);
      await shop.healthyDatabase(waiting);
      await customer.isServedBy([primary]);

      await shop.run('swarmctl node activate node2');
      await eventually(async () => expect(await shop.memberContainers([waiting])).toEqual(['']), RECOVERY);
      await customer.isServedBy(shop.without(waiting));
      await shop.run('swarmctl node activate node3');
    });
  });

  step('runs a preview on one node, which takes an order and holds up no drain', async () => {
    const [drain = '', activate = ''] = commandsOf('Maintain a server');
    const home = shop.node(2);
    const running = () => home.ok(`docker ps --quiet --filter 'name=^${PREVIEW}_(db|etcd)' | wc -l`);
    await shop.isWhole();
    await shop.run(`echo '${PREVIEW_FILE}' >../preview.yaml
      swarmctl stack deploy --yes ${PREVIEW} --preview 1d --env-file .env --file compose.yaml --file ../preview.yaml`);
    expect(await running()).toBe('6');
    expect(await shop.curl(shop.node(1), '/', '--data sample', PREVIEW_HOST)).toMatch(/^shop \d\nsample$/);
    expect((await shop.curl(shop.node(1))).split('\n')).not.toContain('sample');

    await whileOrdering('drain of a node with a preview', async () => {
      await shop.follow([drain]);
      await eventually(async () => expect(await running()).toBe('0'), RECOVERY);
      await shop.run(`swarmctl stack rm ${PREVIEW}`);
      await shop.follow([activate]);
    });
  });

  step('gets a new server for a lost one, with four commands', async () => {
    const commands = commandsOf('Replace a lost node');
    expect(commands.length).toBeLessThanOrEqual(4);
    const lost = shop.node(3);
    const added = await shop.addServer();
    await lost.cutPower();
    shop.nodes = shop.without(lost);
    await expectVerdict(shop.node(1), 'warns');

    await whileOrdering('replacement of a lost node', async () => {
      await shop.follow(commands);
      shop.nodes = [...shop.nodes, added];
    });
    const voters = await shop.run('swarmctl stack exec shop etcd1 etcdctl member list');
    expect(voters.match(/, started, /g)).toHaveLength(3);
  });

  step('comes back on new servers with every row of the backup, and takes orders', async () => {
    await shop.curl(shop.node(1), UPLOAD, '--data logo');
    {
      await using customer = shop.startCustomer();
      await customer.isServedBy(shop.nodes);
      acknowledged.push(...customer.acknowledged.map(({ item }) => item));
      await shop.run('swarmctl data backup --stack shop; swarmctl cluster backup');
    }
    for (const node of shop.nodes) await node.cutPower();
    while (servers.nodes.length < 7) await shop.addServer();
    shop.nodes = [shop.node(5), shop.node(6), shop.node(7)];

    const commands = commandsOf('Restore after the loss of all servers');
    await shop.follow(commands.slice(0, -1));
    await expectVerdict(shop.node(5), 'is down');
    await shop.follow(commands.slice(-1));

    await shop.isWhole();
    for (const node of shop.nodes) {
      await expectVerdict(node, 'takes orders');
      await expectAllOrders(node);
    }
    expect(await shop.curl(shop.node(6), UPLOAD)).toBe('logo');
  });

  step('goes back to a backup after rows were deleted', async () => {
    const [first = shop.node(1), second = first] = shop.nodes;
    await shop.run('swarmctl data backup --stack shop');
    await shop.movePrimaryTo(first);
    await shop.movePrimaryTo(second);
    await shop.inDatabase(second, "psql --command 'DELETE FROM orders' --command 'SELECT pg_switch_wal()'");

    await shop.follow(commandsOf('Go back to a backup'));
    await shop.isWhole();
    await expectVerdict(first, 'takes orders');
    await expectAllOrders(first);
  });
});
