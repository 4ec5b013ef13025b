import { writeFile } from 'node:fs/promises';

import { runCommand, type DockerCli } from '../engines/docker-cli.js';
import { MARIADB, MONGODB, MONGOSH, REDIS } from '../runner/requirements.js';

/** The image of MongoDB has more than 500 MB. */
const LARGE = { timeoutMs: 300_000 };

/** To collect the files of an image, and to import them. */
export const IMPORT_MS = 2 * LARGE.timeoutMs;

/** `take PROGRAM` copies a program with its libraries. */
const BEGIN = `
mkdir -p root && cd root
mkdir -p bin etc && mkdir -m 1777 tmp
take() {
  cp --parents --dereference --update "$1" $(ldd "$1" | grep -o '/[^ ]*') .
  ln -s "$1" bin
}
echo 'root:x:0:0::/:/bin/sh' >etc/passwd
echo '127.0.0.1 localhost' >etc/hosts
`;

const END = `
cp /bin/busybox ../docker-entrypoint.sh bin
for name in $(bin/busybox --list); do [ -e "bin/$name" ] || [ -L "bin/$name" ] || ln -s busybox "bin/$name"; done
tar -cf ../image.tar .`;

export interface ImageRecipe {
  /** A script that puts the image's files into its working directory. */
  readonly collect: string;
  readonly entrypoint: string;
  /** Lines of a Dockerfile. */
  readonly settings: readonly string[];
}

/** Each imitates the official image: its variables, its paths, and the server of its own that sets a new volume up. */
export const DATABASE_IMAGES = {
  'redis:8': {
    collect: `take ${REDIS}/redis-server; take ${REDIS}/redis-cli; mkdir data`,
    entrypoint: `case $1 in -*|*.conf) set -- redis-server "$@" ;; esac
[ "$1" != redis-server ] || set -- "$@" --protected-mode no
exec "$@"`,
    settings: ['WORKDIR /data', 'CMD ["redis-server"]'],
  },
  'mariadb:11': {
    collect: `from=${MARIADB}
mkdir -p usr/bin usr/sbin usr/share usr/lib lib64 run/mysqld var/lib/mysql && ln -s usr/lib lib
for name in mariadb mariadb-dump mariadb-install-db my_print_defaults resolveip; do cp $from/usr/bin/$name usr/bin; done
cp $from/usr/sbin/mariadbd usr/sbin && cp -r $from/usr/share/mariadb usr/share
libraries=$(dirname $from/usr/lib/*/libc.so.6)
loader=$(ls $libraries/ld-linux*)
for program in usr/sbin/mariadbd usr/bin/mariadb usr/bin/mariadb-dump; do
  cp --dereference --update $($loader --library-path $libraries --list $program | grep -o "$from/[^ ]*") usr/lib
done
cp $loader lib64`,
    entrypoint: `[ "$1" = mariadbd ] || exec "$@"
set -- "$@" --user=root --datadir=/var/lib/mysql --innodb-log-file-size=8M --innodb-flush-log-at-trx-commit=2
if [ ! -d /var/lib/mysql/mysql ]; then
  [ -z "$MARIADB_ROOT_PASSWORD_FILE" ] || MARIADB_ROOT_PASSWORD=$(cat "$MARIADB_ROOT_PASSWORD_FILE")
  : "\${MARIADB_ROOT_PASSWORD:=$MYSQL_ROOT_PASSWORD}"
  [ -z "$MARIADB_RANDOM_ROOT_PASSWORD" ] || MARIADB_ROOT_PASSWORD=$(cat /proc/sys/kernel/random/uuid)
  unset MYSQL_HOST
  mariadb-install-db --basedir=/usr --datadir=/var/lib/mysql --auth-root-authentication-method=normal --skip-test-db \\
    --skip-name-resolve --innodb-log-file-size=8M >/dev/null
  "$@" --skip-networking &
  until mariadb -e 'SELECT 1' >/dev/null 2>&1; do sleep 0.2; done
  check=$(cat /proc/sys/kernel/random/uuid)
  printf '[client]\\nuser=healthcheck\\npassword=%s\\n' "$check" >/var/lib/mysql/.my-healthcheck.cnf
  mariadb -e "CREATE DATABASE \${MARIADB_DATABASE:=app}; CREATE USER healthcheck@localhost IDENTIFIED BY '$check';
    GRANT ALL ON $MARIADB_DATABASE.* TO '\${MARIADB_USER:-app}'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
    GRANT ALL ON *.* TO root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD' WITH GRANT OPTION;
    GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD'"
  for file in /docker-entrypoint-initdb.d/*.sql; do
    [ ! -f "$file" ] || MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb "$MARIADB_DATABASE" <"$file"
  done
  kill $! && wait
fi
exec "$@"`,
    settings: ['CMD ["mariadbd"]'],
  },
  'mongo:8': {
    collect: `for name in mongod mongodump mongorestore mongoimport mongoexport; do take ${MONGODB}/$name; done; mkdir -p data/db usr/bin node_modules
take ${process.execPath}; ln -s /bin/busybox usr/bin/env; ln -s /node_modules/.bin/mongosh bin
tar -C ${MONGOSH} -c --exclude='*.ts' --exclude='*.map' --exclude='*.md' --exclude=dist-es . | tar -C node_modules -x
printf 'mongosh:\\n  forceDisableTelemetry: true\\n  updateURL: ""\\n  snippetIndexSourceURLs: ""\\n' >etc/mongosh.conf`,
    entrypoint: `[ "$1" = mongod ] || exec "$@"
if [ ! -e /data/db/WiredTiger ]; then
  mongod --fork --logpath /tmp/log --pidfilepath /tmp/docker-entrypoint-temp-mongod.pid
  sleep 2
  mongod --shutdown
  rm /tmp/docker-entrypoint-temp-mongod.pid
fi
exec "$@" --bind_ip_all`,
    settings: ['CMD ["mongod"]'],
  },
};

export type DatabaseImage = keyof typeof DATABASE_IMAGES;

/** Gives engines an image with a real database. MariaDB and MongoDB need the requirement `dumps`. */
export function importDatabase(name: DatabaseImage, directory: string, engines: readonly DockerCli[]): Promise<void> {
  return importRecipe(name, DATABASE_IMAGES[name], directory, engines);
}

export async function importRecipe(
  name: string,
  { collect, entrypoint, settings }: ImageRecipe,
  directory: string,
  engines: readonly DockerCli[],
): Promise<void> {
  await writeFile(`${directory}/docker-entrypoint.sh`, `#!/bin/sh -e\n${entrypoint}\n`, { mode: 0o755 });
  const { code, stderr } = await runCommand('sh', ['-ec', BEGIN + collect + END], { cwd: directory, ...LARGE });
  if (code !== 0) throw new Error(`cannot make the image ${name}: ${stderr}`);
  const changes = ['ENTRYPOINT ["docker-entrypoint.sh"]', ...settings].map((setting) => `--change=${setting}`);
  await Promise.all(engines.map((engine) => engine.ok(['import', ...changes, `${directory}/image.tar`, name], LARGE)));
}
