# The command of a scratch server whose service runs Patroni. Without a network, Patroni would wait for etcd forever, so
# this starts PostgreSQL alone.
# Arguments: the path of the volume, and `new` if it is empty and gets a dump.

volume=$1
data=${PATRONI_POSTGRESQL_DATA_DIR:-${PGDATA:-$volume}}

if [ "$2" = new ]; then
  mkdir -p "$data" || exit
  [ "$(id -u)" != 0 ] || chown postgres: "$volume" "$data" || exit
  version='*'
else
  # The directory may be named only in Patroni's settings file.
  [ -f "$data/PG_VERSION" ] || data=$(find "$volume" -maxdepth 4 -path '*/global/pg_control' | sed 's,/global/pg_control$,,;q')
  [ -n "$data" ] || { echo "$volume has no files of PostgreSQL" >&2; exit 1; }
  version=$(cat "$data/PG_VERSION")
fi

# The packages of Debian and Red Hat keep the server's programs outside PATH.
# shellcheck disable=SC2231 # The version may be a pattern.
for directory in /usr/lib/postgresql/$version/bin /usr/pgsql-$version/bin "$PATRONI_POSTGRESQL_BIN_DIR"; do
  [ ! -d "$directory" ] || PATH=$directory:$PATH
done

# PostgreSQL refuses to run as root. From here on, the arguments are the command that switches to the files' owner.
set --
if [ "$(id -u)" = 0 ]; then
  user=$(stat -c %u "$data") group=$(stat -c %g "$data")
  switch=$(command -v gosu || command -v su-exec)
  if [ -n "$switch" ]; then set -- "$switch" "$user:$group"; else set -- setpriv --reuid "$user" --regid "$group" --clear-groups; fi
fi

if [ ! -f "$data/PG_VERSION" ]; then
  "$@" initdb --pgdata "$data" --encoding UTF8 --username "${PATRONI_SUPERUSER_USERNAME:-${POSTGRES_USER:-postgres}}" || exit
fi

# postgres.sh reads this, and finds the server's socket in its postmaster.pid.
echo "$data" >/dev/shm/swarmkit-pgdata

# Only the commands of its node can reach this server.
printf 'local all all trust\nhost all all 127.0.0.1/32 trust\n' >/dev/shm/pg_hba.conf
chmod 644 /dev/shm/pg_hba.conf /dev/shm/swarmkit-pgdata
exec "$@" postgres -D "$data" -k /dev/shm -h 127.0.0.1 -p 5432 -c hba_file=/dev/shm/pg_hba.conf \
  -c hot_standby=on -c synchronous_standby_names= -c archive_mode=off -c logging_collector=off
