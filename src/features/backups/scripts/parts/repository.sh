# Seconds until a repository counts as unreachable. restic itself would try for a quarter of an hour.
open_seconds=90

# Minutes to wait for the locks of other runs. The job's deadline usually ends the wait sooner.
lock_minutes_max=720

# Answers of storage that restic repeats its request for. Sources: Amazon S3, MinIO, rest-server.
no_bucket='bucket does not exist|NoSuchBucket'
refused='Access ?Denied|Access ?Key ?Id|signature|40[13] (Unauthorized|Forbidden)|response \(40[13]\)'

# `is_there` is false only if the storage says that there is no repository or no bucket. Two jobs that create one
# repository at the same moment would damage it, so in `create` each waits for its turn and looks again.
check_mounted() {
  case $RESTIC_REPOSITORY in /*|local:*) ;; *:*) return ;; esac
  while read -r _ point type _; do
    [ "$type" = tmpfs ] || case ${RESTIC_REPOSITORY#local:}/ in "$point"/?*|"$point"/) [ "$point" = / ] || return 0 ;; esac
  done <"$root/proc/mounts"
  fail unmounted
}

is_there() {
  : >"$work/said"
  timeout $open_seconds restic --no-lock cat config >/dev/null 2>"$work/said" & child=$!
  (until grep -Eqi "$no_bucket|$refused" "$work/said"; do sleep 0.5 || exit; done; kill "$child") >/dev/null 2>&1 &
  watcher=$!
  wait "$child"
  code=$?
  kill "$watcher" 2>/dev/null
  [ $code != 0 ] || return 0
  [ $code != 10 ] && ! grep -Eqi "$no_bucket" "$work/said" || return 1
  grep -v 'signal terminated received' "$work/said" | head -n 3 >&2
  [ $code != 12 ] || fail password "$cut"
  ! grep -Eqi "$refused" "$work/said" || fail keys
  fail unreachable
}

create() {
  [ -z "$is_created" ] || return 0
  is_created=yes
  is_there || { run sleep "${turn:-0}"; is_there; } || run timeout $open_seconds restic init || is_there ||
    fail unreachable
}

# client/lock-waits.ts reads these lines. The first wait is short, so that a user soon learns of it.
locked() {
  patience=5s
  for _ in $(seq $lock_minutes_max); do
    run restic --retry-lock $patience "$@"
    code=$?
    [ $code = 11 ] || break
    echo 'waiting for a lock of the repository'
    patience=1m
    run restic unlock
  done
  [ $patience = 5s ] || echo 'the wait for the lock is over'
  # A restic that was killed, as for lack of memory, has left its lock.
  [ "$code" -le 128 ] || run timeout $open_seconds restic unlock
  return "$code"
}

# Runs under the host name of a dead task. restic removes a lock of its own host if no process has the lock's process
# id. A thread of the first restic may have that id by chance, but none of the second.
unlock() {
  is_there || fail noRepository
  run timeout $open_seconds restic unlock && run timeout $open_seconds restic unlock || fail unreachable
}

# An older restic would fail only on the day of the restore.
main() {
  restic restore --help | grep -q exclude-xattr || fail image
  read_secret "$root/run/secrets/restic.env"
  "$@"
}
