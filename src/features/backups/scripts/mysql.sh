# With a random password for root, the image's user dumps the image's database. MariaDB's image gives its health check
# an account whose password lies in the new volume, so that account must outlast the load.

. ./parts/database.sh
. ./parts/mysql-errors.sh

client=$(command -v mariadb || command -v mysql) dumper=$(command -v mariadb-dump || command -v mysqldump)
[ -n "$client" ] && [ -n "$dumper" ] || { echo 'the image has neither mariadb-dump nor mysqldump' >&2; exit 1; }
sql() { "$client" --user="$user" --batch --skip-column-names --max-allowed-packet=1G "$@"; }
# The variables may name the service, and the server of a load has no network.
[ "$action" = dump ] || [ "${MARIADB_HOST:-$MYSQL_HOST}" = 127.0.0.1 ] || unset MYSQL_HOST MARIADB_HOST
own=$(setting MARIADB_USER MYSQL_USER) user=root
MYSQL_PWD=$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)
export MYSQL_PWD
set -- --all-databases
if [ -n "$MARIADB_RANDOM_ROOT_PASSWORD$MYSQL_RANDOM_ROOT_PASSWORD$(setting MARIADB_ROOT_PASSWORD_HASH)" ] && [ -n "$own" ]; then
  user=$own MYSQL_PWD=$(setting MARIADB_PASSWORD MYSQL_PASSWORD)
  set -- --no-tablespaces --databases "$(setting MARIADB_DATABASE MYSQL_DATABASE)"
fi

# A client would prefer the password in ~/.my.cnf.
try_passwords() {
  ! is_denied || rejected "$user"
  password=$(setting MARIADB_PASSWORD MYSQL_PASSWORD)
  [ -n "$own" ] && [ -n "$password" ] && [ "$user" != "$own" ] || return 0
  ! HOME=/nonexistent MYSQL_PWD=$password "$client" --user="$own" --execute 'SELECT 1' 2>&1 | grep -q '^ERROR 1045 ' ||
    rejected "$own"
}

dump() {
  try_passwords
  [ "$user" = root ] || echo "note: the password of root is not known, so the dump has only the database of $user" >&2
  ! "$dumper" --help | grep -q set-gtid-purged || set -- --set-gtid-purged=OFF "$@"
  "$dumper" --user="$user" --single-transaction --routines --events --hex-blob --max-allowed-packet=1G "$@"
}

ready() {
  [ "$(sql --execute 'SELECT @@skip_networking')" = 0 ]
}

is_denied() { sql --execute 'SELECT 1' 2>&1 | grep -Eq '^ERROR (1045|1698) '; }

# Restored files may have other passwords than the variables, and waiting would not change that. A server without a
# port is the real one if it has replaced the entrypoint.
is_started() { ready || is_denied || { grep -Eqx 'mysqld|mariadbd' /proc/1/comm && sql --execute 'SELECT 1'; }; }

check() {
  try_passwords
  ! is_denied || passed "it refuses the service's account"
  mode=$(sql --execute 'SELECT @@read_only') || exit
  case $mode in 0|OFF) ;; *) passed 'it is read-only' ;; esac
  write='CREATE TABLE IF NOT EXISTS swarmkit_check (n int PRIMARY KEY); REPLACE INTO swarmkit_check VALUES (1); DROP TABLE swarmkit_check'
  if [ "$user" = root ]; then
    sql --execute "SET sql_log_bin = 0; USE mysql; $write"
  else
    sql --database="$(setting MARIADB_DATABASE MYSQL_DATABASE)" --execute "$write"
  fi && passed ''
}

hex() { od -An -v -tx1 | tr -d ' \n'; }

has() { sql --execute "SELECT $1 FROM $2" >/dev/null 2>&1; }

# Prints the statements that take back the password which database-server.ts has given root for the load.
lock_root() {
  hash=$(setting SWARMKIT_MARIADB_ROOT_PASSWORD_HASH | tr -cd '*0-9A-Fa-f')
  proof="PASSWORD '$hash'"
  if [ -z "$hash" ]; then
    random=$(head -c 14 /dev/urandom | hex)
    [ -n "$random" ] || return
    proof="'Aa1-$random'"
    echo 'note: root has a new random password, which nobody knows' >&2
  fi
  roots=$(sql --execute "SELECT QUOTE(Host) FROM mysql.user WHERE User = 'root'") || return
  echo "$roots" | while read -r host; do echo "ALTER USER root@$host IDENTIFIED BY $proof;"; done
}

# The accounts that the variables name keep their passwords, and get their privileges from the dump.
with_kept_accounts() {
  echo "$locking"
  echo "CREATE TEMPORARY TABLE mysql.kept AS SELECT * FROM $accounts
    WHERE User IN ('healthcheck', 'root', x'$(printf %s "${own:-root}" | hex)');"
  cat || return
  echo "UPDATE $accounts a JOIN mysql.kept k ON BINARY a.User = BINARY k.User AND BINARY a.Host = BINARY k.Host SET $password;"
  echo "INSERT IGNORE INTO $accounts SELECT * FROM mysql.kept;"
}

load() {
  [ "$user" = root ] || { forgivingly; exit; }
  sql --execute 'SET GLOBAL log_bin_trust_function_creators = ON; SET GLOBAL event_scheduler = OFF' 2>/dev/null
  if has Priv mysql.global_priv; then
    accounts=mysql.global_priv
    password="a.Priv = JSON_SET(a.Priv, '\$.plugin', IFNULL(JSON_VALUE(k.Priv, '\$.plugin'), 'mysql_native_password'),
      '\$.authentication_string', IFNULL(JSON_VALUE(k.Priv, '\$.authentication_string'), ''))"
  else
    accounts=mysql.user password='a.plugin = k.plugin, a.authentication_string = k.authentication_string'
    ! has Password mysql.user || password="$password, a.Password = k.Password"
  fi
  locking=''
  [ -z "$SWARMKIT_LOCKS_ROOT" ] || locking=$(lock_root) || exit
  piped with_kept_accounts forgivingly || exit
  echo "note: the accounts in the service's variables have the passwords given there, and others have those of the backup" >&2
}

"$action" "$@"
