# Seconds until a repository counts as unreachable. restic itself would try for a quarter of an hour.
open_seconds=90

# Minutes to wait for the locks of other runs. The job's deadline usually ends the wait sooner.
lock_minutes_max=720

# Attempts to list the snapshots until none is missing.
listings_max=3

# Answers of storage that restic repeats its request for. Sources: Amazon S3, MinIO, rest-server.
no_bucket='bucket does not exist|NoSuchBucket'
refused='Access ?Denied|Access ?Key ?Id|signature|40[13] (Unauthorized|Forbidden)|response \(40[13]\)'

check_mounted() {
  case $RESTIC_REPOSITORY in /*|local:*) ;; *:*) return ;; esac
  while read -r _ point type _; do
    [ "$type" = tmpfs ] || case ${RESTIC_REPOSITORY#local:}/ in "$point"/?*|"$point"/) [ "$point" = / ] || return 0 ;; esac
  done <"$root/proc/mounts"
  fail unmounted
}

# Stops restic at a final answer of the storage. In `create`, whose output is no data, it also says every ten seconds
# what restic has last failed with. client/repository-waits.ts reads these lines.
watch_opening() {
  ticks=0
  until grep -Eqi "$no_bucket|$refused" "$work/said"; do
    sleep 0.5 >/dev/null || return
    ticks=$((ticks + 1))
    [ -n "$is_creating" ] && [ $((ticks % 20)) = 6 ] || continue
    said=$(tail -n 1 "$work/said" | sed 's/.*retrying after [^ ]* //')
    : >"$work/waited"
    echo "waiting for the repository: ${said:-it does not answer}"
  done
  kill "$child"
}

# False only if the storage says that there is no repository or no bucket.
is_there() {
  : >"$work/said"
  timeout $open_seconds restic --no-lock cat config >/dev/null 2>"$work/said" & child=$!
  watch_opening 2>/dev/null &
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

# Two jobs that create one repository at the same moment would damage it, so each waits for its turn and looks again.
create() {
  [ -z "$is_created" ] || return 0
  is_created=yes is_creating=yes
  is_there || { run sleep "${turn:-0}"; is_there; } || run timeout $open_seconds restic init || is_there ||
    fail unreachable
  is_creating=
  [ ! -e "$work/waited" ] || echo 'the wait for the repository is over'
}

# client/repository-waits.ts reads these lines. The first wait is short, so that a user soon learns of it.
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

# Writes restic's list of snapshots to `snapshots`. Returns 1 if that lacks one, and 2 if there is no list: restic
# itself succeeds in both cases. A snapshot is also missing if another run replaces it meanwhile, so this tries again.
# The arguments are flags of restic.
read_snapshots() {
  for _ in $(seq $listings_max); do
    run restic --quiet --no-lock snapshots --json "$@" >"$work/snapshots" 2>"$work/said"
    code=$?
    cat "$work/said" >&2
    [ $code = 0 ] && [ "$(tail -c 2 "$work/snapshots")" = ']' ] && ! grep -q 'could not load snapshots' "$work/said" ||
      return 2
    grep -q '^Ignoring "' "$work/said" || return 0
  done
  return 1
}

# print_snapshots all|readable [FLAGS] fails at a snapshot that cannot be read, or leaves that one out.
print_snapshots() {
  wanted=$1
  shift
  is_there || fail noRepository
  read_snapshots "$@"
  case $? in 0) ;; 1) [ "$wanted" = readable ] || fail unlisted ;; *) fail unreachable ;; esac
  cat "$work/snapshots"
}

# Runs under the host name of a dead task. restic removes a lock of its own host if no process has the lock's process
# id. A thread of the first restic may have that id by chance, but none of the second.
unlock() {
  is_there || fail noRepository
  run timeout $open_seconds restic unlock && run timeout $open_seconds restic unlock || fail unreachable
}

# A restic before 0.18 would fail only on the day of the restore.
main() {
  restic restore --help | grep -q exclude-xattr || fail image
  read_secret "$root/run/secrets/restic.env"
  "$@"
}
