import { writeFile } from 'node:fs/promises';

import { runCommand, type DockerCli } from '../engines/docker-cli.js';
import { wrapInGzip, type ImageFiles } from './programs-image.js';
import { HEAVY } from '../runner/time-limits.js';

/** Like the public image: at the first start it follows the variables POSTGRES_*, with a server that has only a socket. */
const START = `#!/bin/sh -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  [ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
  printf '%s\\n' "$POSTGRES_PASSWORD" >/tmp/password
  user=\${POSTGRES_USER:-postgres}
  initdb --no-sync --username="$user" --auth-local=trust --auth-host=md5 --pwfile=/tmp/password \${POSTGRES_INITDB_WALDIR:+--waldir="$POSTGRES_INITDB_WALDIR"}
  echo 'host all all all md5' >>"$PGDATA/pg_hba.conf"
  if [ "\${POSTGRES_DB:=$user}" != postgres ]; then
    pg_ctl --options="-c listen_addresses= -c fsync=off" start
    psql -U "$user" -d postgres -c "CREATE DATABASE $POSTGRES_DB"
    for file in /docker-entrypoint-initdb.d/*.sql; do [ ! -f "$file" ] || psql -U "$user" -d "$POSTGRES_DB" -f "$file"; done
    pg_ctl stop
  fi
fi
chmod 700 "$PGDATA"
exec postgres -c 'listen_addresses=*' -c fsync=off -c jit=off
`;

const COLLECT = `
server="$(ls -v /usr/lib/postgresql/*/bin/postgres | tail -n 1)"
home="\${server%/bin/postgres}"
mkdir -p root && cd root
mkdir -p bin etc srv tmp usr/share/zoneinfo var/run/postgresql var/lib/postgresql/data
for name in postgres initdb psql pg_isready pg_ctl pg_dump pg_dumpall pg_restore; do
  cp --parents --dereference --update "$home/bin/$name" $(ldd "$home/bin/$name" | grep -o '/[^ ]*') .
  ln -s "$home/bin/$name" bin
done
cp --parents --recursive --dereference "$home/lib/plpgsql.so" "$home/lib/amcheck.so" "$home/lib/dict_snowball.so" "/usr/share/postgresql/\${home##*/}" .
cp /bin/busybox ../start ../serve bin
for name in sh awk cat chmod chown false head mkdir mv sed sleep stat sync; do ln -s busybox "bin/$name"; done
printf 'root:x:0:0::/:/bin/sh\\npostgres:x:999:999::/:/bin/sh\\nother:x:1000:1000::/:/bin/sh\\n' >etc/passwd
printf 'root:x:0:\\npostgres:x:999:\\n' >etc/group
chmod -R a+rX .
chown 999:999 srv tmp var/run/postgresql var/lib/postgresql var/lib/postgresql/data
chmod 1777 tmp var/run/postgresql
tar -cf ../image.tar .`;

const SETTINGS = ['USER postgres', 'ENV PGDATA=/var/lib/postgresql/data', 'STOPSIGNAL SIGINT', 'CMD ["/bin/serve"]'];

/** The public images keep their files in different places before and from version 18. */
export const POSTGRES_LAYOUTS = {
  17: ['ENV PGDATA=/var/lib/postgresql/data', 'VOLUME /var/lib/postgresql/data'],
  18: ['ENV PGDATA=/var/lib/postgresql/18/docker', 'VOLUME /var/lib/postgresql'],
};

/** From version 18, the public image creates no database beside the files of another, or beside a mount at their path. */
export const REFUSE_OLD_LAYOUT = `if [ "$PGDATA" = /var/lib/postgresql/18/docker ] && [ ! -s "$PGDATA/PG_VERSION" ]; then
  for old in /var/lib/postgresql /var/lib/postgresql/data /var/lib/postgresql/*/docker; do
    [ ! -s "$old/PG_VERSION" ] || { echo "there are files of an earlier version in $old" >&2; exit 1; }
  done
  case $(cat /proc/self/mountinfo) in
    *' /var/lib/postgresql/data '*) echo 'there is an unused mount at /var/lib/postgresql/data' >&2; exit 1 ;;
  esac
fi`;

/**
 * Makes the files of an image with this machine's PostgreSQL, and returns the flags that `docker import` needs for them.
 * @param script the command of the image, in which /bin/start is the server.
 */
export async function makePostgres(directory: string, script = 'exec /bin/start'): Promise<ImageFiles> {
  await writeFile(`${directory}/start`, START, { mode: 0o755 });
  await writeFile(`${directory}/serve`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const { code, stderr } = await runCommand('sh', ['-ec', COLLECT], { cwd: directory, ...HEAVY });
  if (code !== 0) throw new Error(`cannot make an image of PostgreSQL: ${stderr}`);
  return { tar: await wrapInGzip(`${directory}/image.tar`), flags: SETTINGS.map((setting) => `--change=${setting}`) };
}

export async function importPostgres(
  name: string,
  directory: string,
  engines: readonly DockerCli[],
  script?: string,
): Promise<void> {
  const { tar, flags } = await makePostgres(directory, script);
  await Promise.all(engines.map((engine) => engine.ok(['import', ...flags, tar, name], HEAVY)));
}
