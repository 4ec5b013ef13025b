import type { ImageRecipe } from '../images/database-images.js';
import { POSTGRES_LAYOUTS, REFUSE_OLD_LAYOUT } from '../images/postgres-image.js';
import { ETCD } from '../runner/requirements.js';

const GITEA = '/var/cache/swarmkit-ts/gitea';

/** `unpacked PATH...` copies programs of the unpacked Debian packages, with their libraries. */
const DEBIAN = `from=/var/cache/swarmkit-ts/applications-forky
mkdir -p usr/lib usr/share lib64 && ln -s usr/lib lib
libraries=$(dirname $from/usr/lib/*/libc.so.6)
loader=$(ls $libraries/ld-linux*)
cp $loader lib64 && cp -r $from/usr/share/zoneinfo usr/share
unpacked() {
  for file; do
    install -D $file .\${file#$from}
    cp --dereference --update $($loader --library-path $libraries --list $file | grep -o "$from/[^ ]*") usr/lib
  done
}`;

const POSTGRES = `${DEBIAN}
home=$from/usr/lib/postgresql/18
for name in postgres initdb psql pg_isready pg_ctl pg_dump pg_dumpall; do unpacked $home/bin/$name; done
unpacked $home/lib/plpgsql.so $home/lib/dict_snowball.so $home/lib/amcheck.so $home/lib/pg_cron.so $home/lib/timescaledb*.so
cp $libraries/libnss_wrapper.so usr/lib && cp -r $from/usr/share/postgresql usr/share
echo 'postgres:x:999:999::/var/lib/postgresql:/bin/sh' >>etc/passwd
printf 'root:x:0:\\npostgres:x:999:\\n' >etc/group
install -d -o 999 -g 999 -m 1777 var/run/postgresql var/lib/postgresql`;

/** initdb needs a name for its user id. */
const INITDB = `echo "postgres:x:$(id -u):$(id -g)::/:/bin/sh" >/tmp/passwd
LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD=/tmp/passwd NSS_WRAPPER_GROUP=/etc/group initdb --no-sync -E UTF8 -A trust`;

const POSTGRES_PATH = 'ENV PATH=/bin:/usr/lib/postgresql/18/bin';

/** Each imitates the public image: its user, variables, paths and first start. */
export const APPLICATION_IMAGES = {
  'postgres:18': {
    collect: POSTGRES,
    entrypoint: `[ "$1" = postgres ] || exec "$@"
${REFUSE_OLD_LAYOUT}
mkdir -p "$PGDATA" && chmod 700 "$PGDATA"
if [ "$(id -u)" = 0 ]; then
  chown -R postgres "$PGDATA"
  exec su -m -s /bin/sh -c 'exec "$0" "$@"' -- postgres "$0" "$@"
fi
shift
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  ${INITDB} --username="$POSTGRES_USER" --pwfile=/tmp/password
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  pg_ctl --options="$* -c listen_addresses=" start
  psql -U "$POSTGRES_USER" -d postgres -c "CREATE DATABASE \${POSTGRES_DB:-$POSTGRES_USER}"
  pg_ctl stop
fi
exec postgres "$@"`,
    settings: [POSTGRES_PATH, ...POSTGRES_LAYOUTS[18], 'STOPSIGNAL SIGINT', 'CMD ["postgres"]'],
  },
  'bitnami/postgresql:18': {
    collect: `${POSTGRES}
install -d -m 775 bitnami/postgresql opt/bitnami/scripts/postgresql
cat >opt/bitnami/scripts/postgresql/setup.sh <<'END'
${INITDB} --username=postgres
pg_ctl --options='-c listen_addresses=127.0.0.1' start
sleep 3
psql -U postgres -c "CREATE ROLE $POSTGRESQL_USERNAME LOGIN CREATEDB PASSWORD '$POSTGRESQL_PASSWORD'" \\
  -c "CREATE DATABASE $POSTGRESQL_DATABASE OWNER $POSTGRESQL_USERNAME" \\
  -c "ALTER ROLE postgres PASSWORD '$POSTGRESQL_POSTGRES_PASSWORD'"
pg_ctl stop
END`,
    entrypoint: `export PGDATA=/bitnami/postgresql/data
[ -d $PGDATA ] || sh -e /opt/bitnami/scripts/postgresql/setup.sh
rm -f $PGDATA/postmaster.pid
printf 'local all all md5\\nhost all all all md5\\n' >/tmp/pg_hba.conf
exec postgres -c 'listen_addresses=*' -c hba_file=/tmp/pg_hba.conf -k /tmp`,
    settings: [POSTGRES_PATH, 'ENV BITNAMI_APP_NAME=postgresql', 'USER 1001'],
  },
  // PHP's own web server takes the place of Apache.
  'wordpress:7': {
    collect: `${DEBIAN}
unpacked $from/usr/bin/php[0-9]* && mv usr/bin/php* bin/php
for name in mysqlnd mysqli ctype; do unpacked $from/usr/lib/php/*/$name.so; echo "extension=$name" >>etc/php.ini; done
mkdir -p usr/src/wordpress var/www/html
tar -C $from/usr/share/wordpress -ch --exclude=.htaccess --exclude=js . | tar -C usr/src/wordpress -x
cp -rL $from/usr/share/php usr/share
cat >usr/src/wordpress/wp-config.php <<'END'
<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $name) define("DB_$name", getenv("WORDPRESS_DB_$name"));
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
END`,
    entrypoint: `[ -e index.php ] || cp -a /usr/src/wordpress/. .
exec "$@"`,
    settings: ['WORKDIR /var/www/html', 'ENV PHPRC=/etc', 'STOPSIGNAL SIGINT', 'CMD ["php", "-S", "0.0.0.0:80"]'],
  },
  'etcd:3': { collect: `take ${ETCD}`, entrypoint: 'exec "$@"', settings: ['CMD ["etcd"]'] },
  'gitea/gitea:1-rootless': {
    collect: `take ${GITEA}/bin/gitea; take ${GITEA}/bin/git
for name in receive-pack upload-pack; do ln -s git bin/git-$name; done
mkdir -p usr/bin && ln -s /bin/busybox usr/bin/env
echo 'git:x:1000:1000::/var/lib/gitea/git:/bin/sh' >>etc/passwd
install -d -o 1000 -g 1000 var/lib/gitea etc/gitea`,
    entrypoint: `mkdir -p "$HOME"
[ -f /etc/gitea/app.ini ] || cat >/etc/gitea/app.ini <<'END'
[server]
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000
[repository]
SCRIPT_TYPE = sh
[security]
INSTALL_LOCK = true
[api]
MAX_RESPONSE_ITEMS = 1000
[cron.update_checker]
ENABLED = false
END
exec "$@"`,
    settings: [
      'USER 1000:1000',
      'ENV GITEA_WORK_DIR=/var/lib/gitea',
      'CMD ["gitea", "-c", "/etc/gitea/app.ini", "web"]',
    ],
  },
} satisfies Record<string, ImageRecipe>;
