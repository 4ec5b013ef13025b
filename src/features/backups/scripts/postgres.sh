# The roles stand at the top of the dump, so the rest passes through no filter.

. ./parts/database.sh

PGUSER=$(setting POSTGRES_USER) PGPASSWORD=$(setting POSTGRES_PASSWORD)
[ -n "$PGUSER" ] || PGUSER=postgres
export PGUSER PGPASSWORD
unset PGHOST PGHOSTADDR PGDATABASE
started() { sed -n "$1p" "$PGDATA/postmaster.pid" 2>/dev/null; }
[ -z "$(started 4)" ] || { PGPORT=$(started 4) PGHOST=$(started 5); export PGPORT PGHOST; }

dump() {
  pg_dumpall --no-password
}

ready() {
  { [ -n "$(started 6)" ] && pg_isready; } || pg_isready --host 127.0.0.1
}

load() {
  sql() { psql --no-psqlrc --no-password --quiet --set ON_ERROR_STOP=1 --dbname postgres >/dev/null; }
  sql <<'END' || exit
  SELECT format('DROP DATABASE %I', datname) FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') \gexec
END
  {
    while IFS= read -r line; do
      case $line in
        "CREATE ROLE $PGUSER;"|"CREATE ROLE \"$PGUSER\";") continue ;;
        "ALTER ROLE $PGUSER WITH "*|"ALTER ROLE \"$PGUSER\" WITH "*) [ -z "$foreign" ] || continue ;;
      esac
      printf '%s\n' "$line"
      case $line in '\connect '*) break ;; esac
    done
    cat
  } | sql
}

"$action"
