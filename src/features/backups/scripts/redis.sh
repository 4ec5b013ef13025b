# Old clients cannot write a dump to their output, so there the server renews its own file. A dump that
# was streamed ends with a mark of 40 digits. A server with `appendonly` ignores its dump file, but takes a dump as the
# beginning of its log.

. ./parts/database.sh

client=$(command -v redis-cli || command -v valkey-cli)
configured() { content "$server_file" | sed -En "s/^[[:space:]]*$1[[:space:]]+[\"']?([^\"']*[^\"'[:space:]]).*/\1/p" | tail -n 1; }
port=${server_port:-$(configured port)}
ask() { "$client" -p "${port:-6379}" "$@"; }
given=$REDISCLI_AUTH
unset REDISCLI_AUTH
for password in "$server_password" "$(configured requirepass)" "$given" "$(setting REDIS_PASSWORD VALKEY_PASSWORD)"; do
  [ "$(ask ping 2>/dev/null)" != PONG ] || break
  [ -z "$password" ] || export REDISCLI_AUTH="$password"
done
answer=$(ask ping 2>&1)
# Waiting would not help, so the load gets to say what is wrong.
case $action:$answer in
  ready:*NOAUTH*|is_started:*NOAUTH*) exit 0 ;;
  check:*NOAUTH*) passed "it refuses the service's password" ;;
  *NOAUTH*) answer="$answer Give the service its password in REDIS_PASSWORD or REDIS_PASSWORD_FILE." ;;
esac
[ "$answer" = PONG ] || { echo "$answer" >&2; exit 1; }
config() { ask config get "$1" | sed -n 2p; }

# Leaves the answer that has ended the wait in `info`.
await_saves() {
  while info=$(ask info persistence) || exit; echo "$info" | grep -Eq '^(rdb_bgsave|aof_rewrite)_in_progress:1'; do sleep 1; done
}

dump() {
  [ -n "$(config dbfilename)" ] || { echo 'the server does not answer CONFIG GET, which a load needs' >&2; exit 1; }
  if "$client" --help 2>&1 | grep -A 1 -e '--rdb <' | grep -q stdout; then ask --rdb -; exit; fi
  await_saves
  ask bgsave | grep started >&2 || exit
  await_saves
  echo "$info" | grep -q ^rdb_last_bgsave_status:ok && cat "$(config dir)/$(config dbfilename)"
}

ready() { true; }

is_started() { true; }

load() {
  file=$(config dbfilename) log=$(config appendfilename) logs=$(config appenddirname) appends=$(config appendonly)
  directory=$(config dir)
  [ -n "$file" ] && [ -n "$appends" ] && [ -n "$directory" ] && cd "$directory" || { echo 'the server does not answer CONFIG GET' >&2; exit 1; }
  [ "$(ask config set save '')$(ask config set appendonly no)" = OKOK ] || exit
  [ -n "$log" ] || log=appendonly.aof
  [ -z "$logs" ] || rm -rf "./$logs"
  [ "$appends" = no ] || file=$log
  cat >"$file" || exit
  [ "$(tail -c 40 "$file" | tr -cd 0-9a-f | wc -c)" -ne 40 ] || dd if=/dev/null of="$file" bs=1 seek=$(($(wc -c <"$file") - 40)) || exit
  [ "$(id -u)" != 0 ] || chown "$(stat -c %u:%g .)" "$file"
}

check() {
  answer=$(ask set swarmkit-check 1 px 1 nx 2>&1)
  case $answer in
    OK) ask del swarmkit-check >/dev/null; passed '' ;;
    READONLY*|CLUSTERDOWN*|MOVED*|NOREPLICAS*|NOPERM*|OOM*) passed "$answer" ;;
    *) echo "$answer" >&2; exit 1 ;;
  esac
}

"$action"
