// A Compose project in which three kinds of database take writes, with uploads beside them. It has no label.
import { DATA_PATH, IMAGE, mount, PASSWORD } from '../../scenarios/careless/project.js';
import type { ImageRecipe } from '../images/database-images.js';

export const ACCOUNTS = 20_000;

export const SQLITE_IMAGE: ImageRecipe = { collect: 'take /usr/bin/sqlite3', entrypoint: 'exec "$@"', settings: [] };

interface Database {
  /** Of the service that writes. Its uploads are `/srv/NAME-1` and so on. */
  readonly name: string;
  readonly image: string;
  /** Reads statements from its input, prints bare values, and ends at the first error. */
  readonly client: string;
  readonly nowMs: string;
  /** The numbers of the accounts, in the column `id`. */
  readonly ids: string;
  /** The database's own check of its files, and what that prints. */
  readonly check: readonly [statement: string, answer: RegExp];
}

export const DATABASES: readonly Database[] = [
  {
    name: 'postgres',
    image: IMAGE,
    client: 'psql -qAt -v ON_ERROR_STOP=1 -h db',
    nowMs: 'extract(epoch from now()) * 1000',
    ids: `select generate_series(1, ${ACCOUNTS}) as id`,
    check: [
      "create extension if not exists amcheck; select 'ok' from bt_index_check('accounts_pkey', true), bt_index_check('uploads_pkey', true) second;",
      /^ok$/m,
    ],
  },
  {
    name: 'mariadb',
    image: 'mariadb:11',
    client: `mariadb --skip-ssl --skip-column-names --host maria --password=${PASSWORD} app`,
    nowMs: 'unix_timestamp(now(3)) * 1000',
    ids: `select seq as id from seq_1_to_${ACCOUNTS}`,
    check: [
      'check table accounts, uploads extended;',
      /^app.accounts\s+check\s+status\s+OK\napp.uploads\s+check\s+status\s+OK$/,
    ],
  },
  {
    name: 'sqlite',
    image: 'sqlite',
    client: "sqlite3 -bail -cmd '.timeout 30000' /data/app.sqlite",
    nowMs: "(julianday('now') - 2440587.5) * 86400000",
    ids: `select value as id from generate_series(1, ${ACCOUNTS})`,
    check: ['pragma integrity_check;', /^ok$/],
  },
];

/** Stores an upload, and then its row, in a transaction that also moves money between two accounts. */
function writes({ name, client, nowMs, ids }: Database): string {
  return `
until ${client} <<'END'
  create table if not exists uploads (n int primary key, ms bigint);
  create table if not exists accounts (id int primary key, cents int);
  insert into accounts select id, 0 from (${ids}) ids where not exists (select 1 from accounts);
END
do sleep 1; done
while sleep 1; do
  n=$$(echo 'select count(*) from uploads;' | ${client}) || continue
  while sleep 0.2; do
    n=$$((n + 1))
    echo "upload $$n" >/srv/${name}-$$n
    echo "begin; insert into uploads values ($$n, round(${nowMs}));
      update accounts set cents = cents + 1 where id = $$((n * 7919 % ${ACCOUNTS} + 1));
      update accounts set cents = cents - 1 where id = $$((n * 104729 % ${ACCOUNTS} + 1)); commit;"
  done | ${client}
done`;
}

const writers = DATABASES.map((database) => [
  database.name,
  {
    image: database.image,
    command: ['sh', '-c', writes(database)],
    user: 'root',
    stop_signal: 'SIGKILL',
    environment: { PGUSER: 'postgres', PGPASSWORD: PASSWORD },
    volumes: [mount('uploads', '/srv'), ...(database.name === 'sqlite' ? [mount('notes', '/data')] : [])],
  },
]);

export const BUSY_PROJECT = {
  services: {
    db: {
      image: IMAGE,
      command: ['/bin/start'],
      environment: { POSTGRES_PASSWORD: PASSWORD },
      volumes: [mount('pg', DATA_PATH)],
    },
    maria: {
      image: 'mariadb:11',
      environment: { MARIADB_ROOT_PASSWORD: PASSWORD, MARIADB_PASSWORD: PASSWORD },
      volumes: [mount('mysql', '/var/lib/mysql')],
    },
    ...Object.fromEntries(writers),
  },
  volumes: { pg: {}, mysql: {}, notes: {}, uploads: {} },
};
