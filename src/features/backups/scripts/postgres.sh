. ./parts/database.sh

PGUSER=$(setting PATRONI_SUPERUSER_USERNAME POSTGRES_USER)
PGPASSWORD=$(setting PATRONI_SUPERUSER_PASSWORD POSTGRES_PASSWORD)
scratch_data=$(content /dev/shm/swarmkit-pgdata)
PGDATA=${scratch_data:-${PATRONI_POSTGRESQL_DATA_DIR:-$PGDATA}}
is_superuser=yes own='' replicator=''
# In Bitnami's image, only postgres is a superuser. Without its password, the image's user dumps the image's database.
if is_bitnami; then
  PGDATA=${POSTGRESQL_DATA_DIR:-${PGDATA:-${POSTGRESQL_VOLUME_DIR:-/bitnami/postgresql}/data}}
  own=$(setting POSTGRESQL_USERNAME POSTGRESQL_USER POSTGRES_USER POSTGRES_USERNAME)
  replicator=$(setting POSTGRESQL_REPLICATION_USER POSTGRES_REPLICATION_USER)
  PGUSER=postgres PGPASSWORD=$(setting POSTGRESQL_PASSWORD POSTGRES_PASSWORD)
  if [ "${own:-postgres}" != postgres ] && [ -n "$PGPASSWORD" ]; then
    password=$(setting POSTGRESQL_POSTGRES_PASSWORD POSTGRES_POSTGRES_PASSWORD)
    if [ -n "$password" ]; then PGPASSWORD=$password; else PGUSER=$own is_superuser=''; fi
  fi
fi
[ -n "$PGUSER" ] || PGUSER=postgres
export PGUSER PGPASSWORD
unset PGHOST PGHOSTADDR PGDATABASE
started() { sed -n "$1p" "$PGDATA/postmaster.pid" 2>/dev/null; }
[ -z "$(started 4)" ] || { PGPORT=$(started 4) PGHOST=$(started 5); export PGPORT PGHOST; }
# Patroni's examples put the socket into the data directory.
[ "$PGHOST" != . ] || PGHOST=$PGDATA

own_address() {
  host=$(content /etc/hostname)
  content /etc/hosts | while read -r address names; do
    case " $names " in *" $host "*) echo "$address"; break ;; esac
  done
}

# The official image asks for no password on its socket and on the loopback address.
try_password() {
  [ -n "$PGPASSWORD" ] || return 0
  address=$(own_address)
  case $(PGCONNECT_TIMEOUT=10 sql --host "${address:-127.0.0.1}" -c '' 2>&1 </dev/null) in
    *'password authentication failed'*) rejected "$PGUSER" ;;
  esac
}

dump() {
  try_password
  [ -z "$is_superuser" ] || { pg_dumpall --no-password; exit; }
  database=$(setting POSTGRESQL_DATABASE POSTGRES_DATABASE POSTGRES_DB)
  [ "${database:-postgres}" != postgres ] || { echo 'give the service the password of postgres in POSTGRESQL_POSTGRES_PASSWORD' >&2; exit 1; }
  echo "note: the service has no POSTGRESQL_POSTGRES_PASSWORD, so the dump has only the database $database" >&2
  PGDATABASE=$database pg_dump --no-password --create
}

ready() {
  { [ -n "$(started 6)" ] && pg_isready; } || pg_isready --host 127.0.0.1
}

is_started() { pg_isready || ready; }

sql() {
  LC_ALL=C PGOPTIONS="$PGOPTIONS ${is_superuser:+-c lc_messages=C} -c client_min_messages=error" \
    psql --no-psqlrc --no-password --dbname postgres "$@"
}

strictly() { sql --quiet --set ON_ERROR_STOP=1 "$@" >/dev/null; }

# The worker of an extension may be connected to the database that the image has made. No scheduled job may run on
# half of the rows.
prepare() {
  [ -z "$is_superuser" ] || strictly <<'END' || return
SELECT 'ALTER ROLE ALL SET timescaledb.restoring = on' FROM pg_available_extensions WHERE name = 'timescaledb' \gexec
SELECT 'ALTER SYSTEM SET cron.launch_active_jobs = off' FROM pg_settings WHERE name = 'cron.launch_active_jobs' \gexec
SELECT pg_reload_conf();
END
  strictly <<'END'
SELECT format('ALTER DATABASE %I ALLOW_CONNECTIONS false', datname),
  format('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %L AND backend_start IS NOT NULL', datname),
  format('DROP DATABASE %I', datname)
FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') \gexec
END
}

# The service's own start takes the place of timescaledb_post_restore(), which only restarts the workers.
finish() {
  [ -z "$is_superuser" ] || strictly --file - <<'END'
SELECT 'ALTER ROLE ALL RESET timescaledb.restoring' FROM pg_available_extensions WHERE name = 'timescaledb' \gexec
SELECT 'ALTER SYSTEM RESET cron.launch_active_jobs' FROM pg_settings WHERE name = 'cron.launch_active_jobs' \gexec
END
}

# The volume of a tablespace is new too, and the server does not create its directory.
create_location() {
  location=${1##* LOCATION \'}
  location=${location%\';}
  mkdir -p "$location" && chown "$(stat -c %u:%g "$PGDATA")" "$location"
}

# The roles and tablespaces stand at the top of the dump, so the rest passes through no filter.
without_own_role() {
  while IFS= read -r line; do
    for role in "$PGUSER" "$own" "$replicator"; do
      case $line in
        "CREATE ROLE $role;"|"CREATE ROLE \"$role\";") continue 2 ;;
        "ALTER ROLE $role WITH "*|"ALTER ROLE \"$role\" WITH "*)
          [ -n "$PGPASSWORD" ] || break
          [ "$role" != "$PGUSER" ] || continue 2
          line=$(printf %s "$line" | sed "s/ PASSWORD '[^']*'//") || return ;;
      esac
    done
    case $line in "CREATE TABLESPACE "*" LOCATION '/"*) create_location "$line" 2>/dev/null ;; esac
    printf '%s\n' "$line"
    case $line in '\connect '*) break ;; esac
  done
  cat
}

# Reads what psql prints. It lists the failed statements that cost no rows, and fails at any other error.
judge='
function fail(text) { print text; failed = 1; exit 1 }
function is_spare(statement) {
  return statement ~ /^(CREATE|ALTER) (UNIQUE |CONSTRAINT |EVENT )?(INDEX|TRIGGER|STATISTICS) / ||
    statement ~ /^(COMMENT ON|REFRESH MATERIALIZED VIEW) / ||
    statement ~ /^ALTER TABLE .* (CLUSTER ON|REPLICA IDENTITY USING INDEX|(EN|DIS)ABLE( ALWAYS| REPLICA)? TRIGGER) /
}
{ sub(/^psql:(<stdin>:[0-9]+:)? /, "") }
/^You are now connected/ { split($0, quoted, "\""); database = "database " quoted[2] ": " }
/^(error: )?invalid command .(un)?restrict/ { next }
/^(error:|FATAL:|PANIC:|invalid command)/ { fail(database error " " $0) }
/^ERROR:/ { if (error != "") fail(database error); error = substr($0, 1, 200) }
sub(/^STATEMENT: +/, "") {
  sub(/ PASSWORD .*/, "")
  if (!is_spare($0) || error ~ /No space left|out of memory/) fail(database error " in: " substr($0, 1, 100))
  if (++count <= 20) print "warning: " database "not restored: " substr($0, 1, 400) " " error
  error = ""
}
{ last = $0 }
END {
  if (failed) exit 1
  if (error != "" || last != "psql ended with code 0") fail(database error " " last)
  if (count > 20) print "warning: " count - 20 " more such statements have failed"
}'

forgivingly() {
  command -v awk >/dev/null || { strictly; return; }
  { sql --echo-errors --set VERBOSITY=terse --output /dev/null --file - 2>&1; echo "psql ended with code $?"; } |
    awk "$judge" >&2
}

load() {
  prepare || exit
  piped without_own_role forgivingly || exit
  finish || exit
  [ -z "$PGPASSWORD" ] || echo "note: the roles in the service's variables have the passwords given there, and others have those of the backup" >&2
}

# The server starts although the files of a table or of a whole tablespace are missing.
check_files() {
  names=$(sql -Atc 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2') || return
  printf '%s\n' "$names" | while IFS= read -r name; do
    PGDATABASE=$name psql --no-psqlrc --no-password </dev/null >/dev/null -c 'SET statement_timeout = 0' \
      -c "SELECT count(pg_stat_file(pg_relation_filepath(oid))) FROM pg_class WHERE relpersistence = 'p'" || exit
  done
}

check() {
  try_password
  if ! is_standby=$(sql -Atc 'SELECT pg_is_in_recovery()' 2>&1); then
    case $is_standby in
      *password*|*authentication*|*pg_hba.conf*|*'role "'*|*'database "postgres" does not exist') passed "it refuses the service's account" ;;
    esac
    echo "$is_standby" >&2
    exit 1
  fi
  [ "$(sql -Atc 'SHOW is_superuser')" != on ] || check_files || exit
  case $is_standby in *t) passed 'it is a standby' ;; esac
  strictly -c 'BEGIN READ WRITE; SET LOCAL synchronous_commit = local;
    CREATE TEMPORARY TABLE swarmkit_check ON COMMIT DROP AS SELECT 1; COMMIT' && passed ''
}

"$action"
