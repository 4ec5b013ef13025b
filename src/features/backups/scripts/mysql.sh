# With a random password for root, the image's user dumps the image's database. MariaDB's image gives its health check
# an account whose password lies in the new volume, so that account must outlast the load.

. ./parts/database.sh

client=$(command -v mariadb || command -v mysql) dumper=$(command -v mariadb-dump || command -v mysqldump)
[ -n "$client" ] && [ -n "$dumper" ] || { echo 'the image has neither mariadb-dump nor mysqldump' >&2; exit 1; }
sql() { "$client" --user="$user" --batch --skip-column-names --max-allowed-packet=1G "$@"; }
own=$(setting MARIADB_USER MYSQL_USER) user=root
MYSQL_PWD=$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)
export MYSQL_PWD
set -- --all-databases
if [ -n "$MARIADB_RANDOM_ROOT_PASSWORD$MYSQL_RANDOM_ROOT_PASSWORD$MARIADB_ROOT_PASSWORD_HASH" ] && [ -n "$own" ]; then
  user=$own MYSQL_PWD=$(setting MARIADB_PASSWORD MYSQL_PASSWORD)
  set -- --no-tablespaces --databases "$(setting MARIADB_DATABASE MYSQL_DATABASE)"
fi

dump() {
  [ "$user" = root ] || echo "note: the password of root is not known, so the dump has only the database of $user" >&2
  ! "$dumper" --help | grep -q set-gtid-purged || set -- --set-gtid-purged=OFF "$@"
  "$dumper" --user="$user" --single-transaction --routines --events --hex-blob --max-allowed-packet=1G "$@"
}

ready() {
  [ "$(sql --execute 'SELECT @@skip_networking')" = 0 ]
}

load() {
  [ "$user" = root ] || { sql --binary-mode; exit; }
  sql --execute 'SET GLOBAL event_scheduler = OFF' 2>/dev/null
  accounts=mysql.user kept="'healthcheck'"
  ! sql --execute 'SELECT 1 FROM mysql.global_priv' >/dev/null 2>&1 || accounts=mysql.global_priv
  [ -z "$foreign" ] || kept="$kept, 'root', x'$(printf %s "$own" | od -An -v -tx1 | tr -d ' \n')'"
  {
    echo "CREATE TEMPORARY TABLE mysql.kept AS SELECT * FROM $accounts WHERE User IN ($kept);"
    cat
    echo "REPLACE INTO $accounts SELECT * FROM mysql.kept;"
  } | sql --binary-mode
}

"$action" "$@"
