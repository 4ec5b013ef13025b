# Passwords go through files and variables, because every user of the node can read arguments.

. ./parts/database.sh
. ./parts/mongo-shell.sh

user=$(setting MONGO_INITDB_ROOT_USERNAME) password=$(setting MONGO_INITDB_ROOT_PASSWORD)
if is_bitnami; then
  password=$(setting MONGODB_ROOT_PASSWORD) user=$(setting MONGODB_ROOT_USER)
  user=${password:+${user:-root}} server_port=${server_port:-$MONGODB_PORT_NUMBER}
fi
[ -n "$server_port" ] || server_port=$(content "$server_file" | sed -En 's/^ +port: *([0-9]+).*/\1/p' | head -n 1)

tool() {
  [ -z "$server_port" ] || set -- "$@" --port "$server_port"
  [ -n "$user" ] || { "$@"; return; }
  "$@" --username "$user" --authenticationDatabase admin --config /dev/fd/3 3<<END
password: '$(printf %s "$password" | sed "s/'/''/g")'
END
}

int32() { printf %b "$(printf '\\0%o' $(($1 % 256)) $(($1 / 256)) 0 0)"; }

# An archive begins with four fixed bytes and a small BSON document, in which mongorestore ignores unknown fields. This
# adds one with the address of the replica set's member, because mongodump leaves the set's configuration out.
with_member() {
  dd bs=1 count=4 2>/dev/null
  # shellcheck disable=SC2046 # Each byte is a word.
  set -- "swarmkit-member=$1" $(dd bs=1 count=4 2>/dev/null | od -An -tu1)
  [ $# = 5 ] || return
  int32 $(($2 + $3 * 256 + ${#1} + 11))
  printf '\002note\000'
  int32 $((${#1} + 1))
  printf '%s\000' "$1"
  cat
}

dump() {
  [ -z "$user" ] || ! is_denied || rejected "$user"
  member=$(tool mongoexport --db local --collection system.replset 2>/dev/null | grep -o '"host":"[^"]*' | cut -d '"' -f 4)
  # With several members, each would become a set of its own.
  case $member in ''|*[!]A-Za-z0-9_.:[-]*) tool mongodump --archive; exit ;; esac
  piped 'tool mongodump --archive' 'with_member "$member"'
}

answers() { tool mongodump --db admin --collection none --archive </dev/null; }

# The leader takes --replSet out of the command, but a configuration file may name the set too.
awaits_its_set() { answers 2>&1 | grep -Eq 'Not(Primary|Master)OrSecondary'; }

is_up() { answers || awaits_its_set; }

ready() {
  is_up && [ ! -e /tmp/docker-entrypoint-temp-mongod.pid ] && is_up
}

# mongorestore stops at the first index that fails. Its early versions had not loaded all documents by then.
lacks_only_indexes() {
  command -v mongosh >/dev/null && grep -q 'Failed: [^ ]* error creating indexes' "$work/log" &&
    ! mongorestore --version | grep -Eq '^mongorestore version: (r|100\.[0-4]\.)'
}

load() {
  work=$(mktemp -d 2>/dev/null || mktemp -d -p /dev/shm) || exit
  # The beginning of the archive describes all collections and indexes.
  dd bs=1048576 count=32 iflag=fullblock of="$work/start" 2>"$work/log" || { cat "$work/log" >&2; exit 1; }
  member=$(head -c 400 "$work/start" | tr '\0' '\n' | sed -n 's/^swarmkit-member=//p')
  is_member=''
  if awaits_its_set; then
    is_member=yes
    in_shell "$initiate_set" || exit
  fi
  if ! cat "$work/start" - | tool mongorestore --archive --stopOnError 2>"$work/log"; then
    lacks_only_indexes || { tail -n 4 "$work/log" >&2; exit 1; }
    in_shell "$create_indexes" || exit
  fi
  [ -z "$user" ] || echo "note: $user has the password in the service's variables, and other users have those of the backup" >&2
  [ -n "$is_member$server_set" ] || exit 0
  [ -n "$shell" ] || member=''
  [ -z "$is_member$member" ] || in_shell "$configure_set" || exit
  if [ -n "$member" ]; then
    echo "note: the replica set has the member $member, as at the time of the backup" >&2
  else
    echo "warning: the load cannot configure the replica set${server_set:+ $server_set}, so the database answers no query until you or its health check run rs.initiate() as at its first start" >&2
  fi
}

is_denied() { answers 2>&1 | grep -Eq 'AuthenticationFailed|Unauthorized'; }

is_started() { ready || is_denied; }

# The database `local` is not replicated.
check() {
  ! is_denied || passed "it refuses the service's account"
  ! awaits_its_set || passed 'it waits for its replica set'
  [ -n "$shell" ] || passed 'the image has neither mongosh nor mongo'
  work=$(mktemp -d 2>/dev/null || mktemp -d -p /dev/shm) || exit
  in_shell 'ask(admin, { listDatabases: 1 }); ask(local, { insert: "swarmkit_check", documents: [{}] });
    ask(local, { drop: "swarmkit_check" })' && passed ''
}

"$action"
