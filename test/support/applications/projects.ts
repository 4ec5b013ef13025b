interface ComposeService {
  readonly image?: string;
  readonly volumes: readonly string[];
  readonly [key: string]: unknown;
}

/** A Compose project, with scripts that run in the container of its last service. */
export interface Application {
  readonly services: Readonly<Record<string, ComposeService>>;
  /** Those that end in `.conf` are configs. */
  readonly files?: Readonly<Record<string, string>>;
  /** The image on which its Dockerfile builds. */
  readonly base?: string;
  /** Succeeds once the application answers. */
  readonly ready: string;
  readonly setUp?: string;
  /** Stores the number `$n`. */
  readonly write: string;
  /** Each prints all stored numbers. */
  readonly lists: readonly string[];
  /** Must succeed after a restore. */
  readonly check?: string;
  /** What the load of its dump prints. Unset if the volume `data` gets no dump. */
  readonly loaded?: RegExp;
}

const psql = (text: string): string => `PGPASSWORD=word psql -h db -U app -qAt -c "${text}"`;

const AMCHECK = psql("CREATE EXTENSION IF NOT EXISTS amcheck; SELECT bt_index_check('t_pkey', true)");

function postgres(db: object, setUp = '', more: Partial<Application> = {}): Application {
  const environment = { POSTGRES_USER: 'app', POSTGRES_PASSWORD: 'word' };
  return {
    services: { db: { image: 'postgres:18', environment, volumes: ['data:/var/lib/postgresql'], ...db } },
    ready: psql('SELECT 1'),
    setUp: psql(`CREATE TABLE t (n int PRIMARY KEY); ${setUp}`),
    write: psql('INSERT INTO t VALUES ($n)'),
    lists: [psql('SELECT n FROM t')],
    loaded: /postgres dump/,
    ...more,
  };
}

function bitnami(more: object): Application {
  const environment = { POSTGRESQL_USERNAME: 'app', POSTGRESQL_PASSWORD: 'word', POSTGRESQL_DATABASE: 'app', ...more };
  return postgres({ image: 'bitnami/postgresql:18', environment, volumes: ['data:/bitnami/postgresql'] });
}

const MONGO_ROWS = "--quiet --uri 'mongodb://db/app?replicaSet=rs0' -c t";

function mongo(db: object, files: Record<string, string> = {}): Application {
  return {
    services: { db: { image: 'mongo:8', volumes: ['data:/data/db'], ...db } },
    files,
    ready: 'nc db 27017 </dev/null',
    setUp: `mongosh --quiet --eval "rs.initiate({ _id: 'rs0', members: [{ _id: 0, host: 'db:27017' }] })"`,
    write: `printf '{"_id":%d}' $n | mongoimport ${MONGO_ROWS}`,
    lists: [`mongoexport ${MONGO_ROWS} --type csv --fields _id --noHeaderLine`],
    loaded: /the replica set has the member db:27017/,
  };
}

const GET = 'wget -qO-';

/** Prints the numbered files at a URL, up to the first that is missing. */
const filesAt = (url: string): string => `n=1; while ${GET} ${url}/$n.txt | grep -x $n; do n=$((n + 1)); done`;

const GITEA = 'http://ann:password@web:3000/api/v1';

/** `$n` and commands are expanded in the body. */
const post = (url: string, body: object): string =>
  `${GET} --header 'Content-Type: application/json' --post-data ${JSON.stringify(JSON.stringify(body))} ${url}`;

const ENCODED = '$(echo $n | base64)';

export const APPLICATIONS: Readonly<Record<string, Application>> = {
  // From version 17 on, PostgreSQL refuses such an index at once. This image has the version of the machine.
  'function-index': postgres(
    { image: 'postgres:15', volumes: ['data:/var/lib/postgresql/data'] },
    `CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
    CREATE FUNCTION g(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT f(n)'; CREATE INDEX near ON t (g(n))`,
    { loaded: /not restored: CREATE INDEX near/ },
  ),
  user: postgres({ user: '1000:1000' }, '', { check: AMCHECK }),
  cron: postgres(
    { command: 'postgres -c shared_preload_libraries=pg_cron -c cron.database_name=app' },
    "CREATE EXTENSION pg_cron; SELECT cron.schedule('5 seconds', 'ANALYZE t')",
    {
      check: `${psql('SELECT status FROM cron.job_run_details WHERE start_time > pg_postmaster_start_time()')} | grep succeeded`,
    },
  ),
  timescale: postgres(
    { command: 'postgres -c shared_preload_libraries=timescaledb -c timescaledb.telemetry_level=off' },
    "CREATE EXTENSION timescaledb; SELECT create_hypertable('t', by_range('n', 10))",
    { check: `${psql('SELECT count(*) FROM ONLY t')} | grep -x 0` },
  ),
  built: postgres({ image: undefined, build: 'db' }, '', {
    base: 'postgres:18',
    files: { 'db/Dockerfile': 'FROM postgres:18\nENV BUILT=here\n' },
    check: `[ "$BUILT" = here ]; ${AMCHECK}`,
  }),
  bitnami: bitnami({}),
  'bitnami-admin': bitnami({ POSTGRESQL_POSTGRES_PASSWORD: 'other' }),
  wordpress: {
    services: {
      db: {
        image: 'mariadb:11',
        environment: { MARIADB_ROOT_PASSWORD: 'root', MARIADB_USER: 'app', MARIADB_PASSWORD: 'word' },
        volumes: ['data:/var/lib/mysql'],
      },
      web: {
        image: 'wordpress:7',
        environment: ['HOST=db', 'NAME=app', 'USER=app', 'PASSWORD=word'].map((entry) => `WORDPRESS_DB_${entry}`),
        volumes: ['html:/var/www/html'],
      },
    },
    ready: `${GET} http://web/wp-admin/install.php`,
    setUp: `php -r 'define("WP_INSTALLING", true); define("WP_SITEURL", "http://web"); function wp_mail() {}
      require "wp-load.php"; require "wp-admin/includes/upgrade.php";
      wp_install("Blog", "ann", "ann@blog.test", false); update_option("uploads_use_yearmonth_folders", 0);'`,
    write: `php -r 'require "wp-load.php"; wp_upload_bits("$argv[1].txt", null, $argv[1]);
      exit(wp_insert_post(["post_title" => "row-$argv[1]", "post_status" => "publish"]) ? 0 : 1);' $n; sleep 2`,
    lists: [
      `n=1; while ${GET} "http://web/?rest_route=/wp/v2/posts&_fields=title&per_page=100&page=$n"; do n=$((n + 1)); done | grep -o 'row-[0-9]*'`,
      filesAt('http://web/wp-content/uploads'),
    ],
    loaded: /mysql dump/,
  },
  mongo: mongo({ command: 'mongod --replSet rs0' }),
  'mongo-file': mongo(
    { command: 'mongod --config /etc/mongod.conf', configs: [{ source: 'mongod.conf', target: '/etc/mongod.conf' }] },
    { 'mongod.conf': 'replication:\n  replSetName: rs0\n' },
  ),
  redis: {
    services: { db: { image: 'redis:8', volumes: ['data:/data'] } },
    ready: 'redis-cli -e -h db ping',
    setUp: 'redis-cli -e -h db save',
    write: 'redis-cli -e -h db rpush t $n',
    lists: ['redis-cli -e -h db lrange t 0 -1'],
    loaded: /redis dump/,
  },
  etcd: {
    services: {
      db: {
        image: 'etcd:3',
        command:
          'etcd --data-dir /etcd-data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://db:2379',
        volumes: ['data:/etcd-data'],
      },
    },
    ready: `${GET} http://db:2379/health`,
    write: post('http://db:2379/v3/kv/put', { key: ENCODED, value: ENCODED }),
    lists: [
      `${post('http://db:2379/v3/kv/range', { key: 'AA==', range_end: 'AA==' })} | grep -o 'value":"[^"]*' | cut -c 9- | while read -r one; do echo $one | base64 -d; done`,
    ],
  },
  gitea: {
    services: { web: { image: 'gitea/gitea:1-rootless', volumes: ['data:/var/lib/gitea', 'config:/etc/gitea'] } },
    ready: `${GET} http://web:3000/api/healthz`,
    setUp: `gitea -c /etc/gitea/app.ini admin user create --username ann --password password --email ann@forge.test --must-change-password=false
      ${post(`${GITEA}/user/repos`, { name: 'code', auto_init: true })}
      echo '; edited' >>/etc/gitea/app.ini`,
    write: `${post(`${GITEA}/repos/ann/code/issues`, { title: 'row-$n' })}
      ${post(`${GITEA}/repos/ann/code/contents/$n.txt`, { content: ENCODED })}`,
    lists: [
      `${GET} '${GITEA}/repos/ann/code/issues?limit=1000' | grep -o 'row-[0-9]*'`,
      filesAt('http://web:3000/ann/code/raw/branch/main'),
    ],
    check: "grep -x '; edited' /etc/gitea/app.ini; git -C /var/lib/gitea/data/gitea-repositories/ann/code.git fsck",
  },
};
