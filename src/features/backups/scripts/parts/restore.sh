# Seconds that a restore waits for its lock.
lock_seconds=60

snapshots() { print_snapshots "${1:-all}"; }

# A lock keeps the next backup from pruning what a restore reads. It does without if it gets none: the keys may only
# read, or the node that was lost has left an exclusive one.
begin_filling() {
  target=$root/restore$1
  entries=$(ls -A "$target") || fail notRestored
  [ -n "$is_reset" ] || [ -z "$entries" ] || fail occupied
  is_filling=yes
  guard_space "${2:-0}"
  is_there || fail noRepository
  lock=--retry-lock=12h
  [ -z "$BACKUP_AUTOMATIC" ] && run timeout $lock_seconds restic "$lock" cat config >/dev/null || lock=--no-lock
}

write_snapshot() {
  run restic "$lock" restore "$@" --target "$root/restore" --sparse --verify --exclude-xattr security.selinux ||
    fail notRestored
}

restore() {
  begin_filling "$2" "$3"
  touch "$target/.swarmkit-restoring" || fail notRestored
  if [ -z "$is_reset" ]; then
    write_snapshot "$1"
  else
    write_snapshot "$1" --overwrite if-changed --delete --exclude "$2/.swarmkit-restoring"
  fi
  [ -z "$4" ] || write_snapshot "$4"
  join_pieces "$target" || fail notRestored
  sync -f "$target" && rm "$target/.swarmkit-restoring" && sync -f "$target" || fail notRestored
}

# Takes back what a trial start has written to restored files. restic removes new files, and downloads only the changed
# parts of those that have another time or size.
reset() {
  is_reset=yes
  restore "$1" "$2" 0 "$4"
}

# The node starts the service on the filled volumes, as it would for an empty dump.
start() {
  [ -n "$BACKUP_SERVED" ] || fail stockNode
  target=$root/restore
  guard_space 0
  mkdir -p "$pipe" && mkfifo "$pipe/data" || fail notRestored
  : >"$pipe/data" &
  run sh -c "$await_verdict" "$pipe" || fail notStarted "$(cat "$pipe/verdict")"
  [ ! -e "$pipe/notes" ] || cat "$pipe/notes"
}

# A database starts only in an empty directory, so the volume gets its mark only when the load fails. Without --quiet,
# restic would print its wait for a lock into the dump.
load() {
  [ -n "$BACKUP_SERVED" ] || fail stockNode
  begin_filling "$2" "$3"
  trap '[ -z "$(ls -A "$target")" ] || touch "$target/.swarmkit-restoring"' EXIT
  mkdir -p "$pipe" && mkfifo "$pipe/data" || fail notRestored
  sh -c 'exec restic --quiet "$@" >"$0/data"' "$pipe" "$lock" dump "$1" "$2" & child=$!
  while kill -0 $child 2>/dev/null && [ ! -e "$pipe/verdict" ]; do sleep 0.1; done
  [ "$(cat "$pipe/verdict" 2>/dev/null || echo ok)" = ok ] || { kill $child; fail notLoaded "$(cat "$pipe/verdict")"; }
  wait $child || fail notRestored
  run sh -c "$await_verdict" "$pipe" || fail notLoaded "$(cat "$pipe/verdict")"
  [ -n "$(find "$target" -type f | head -n 1)" ] || fail notLoaded 'it has written nothing to the volume'
  sync -f "$target" || fail notRestored
  trap - EXIT
  [ ! -e "$pipe/notes" ] || cat "$pipe/notes"
}

check() {
  is_there || fail noRepository
  locked check --read-data-subset "$1" || fail damaged
}
