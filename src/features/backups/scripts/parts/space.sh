# Keeps a restore from filling the disk of `target`. 5% of it stay free, within these limits.
reserve_kib_min=131072 reserve_kib_max=1048576 reserve_inodes=500

# Sets `free` and `reserve` in KiB, and `inodes`. File systems without a fixed number of inodes report none.
measure() {
  # shellcheck disable=SC2046 # These are five numbers.
  set -- $(stat -f -c '%S %a %b %d %c' "$target")
  free=$(($1 * $2 / 1024)) reserve=$(($1 * $3 / 1024 / 20)) inodes=$(($5 > 0 ? $4 : reserve_inodes))
  reserve=$((reserve < reserve_kib_min ? reserve_kib_min : reserve > reserve_kib_max ? reserve_kib_max : reserve))
}

has_room() { measure; [ "$free" -ge $((reserve + $1)) ] && [ "$inodes" -ge $reserve_inodes ]; }

# The node takes a moment to stop a server that loads a dump, so the job frees the space itself.
give_up() {
  kill "$child" 2>/dev/null && wait "$child"
  [ -z "$is_filling" ] || find "$target" -mindepth 1 -maxdepth 1 -exec rm -rf {} + 2>/dev/null
  fail noRoom "it was stopped to keep $((reserve / 1024)) MiB and $reserve_inodes inodes free"
}

# The argument is what the snapshot needs at least, in KiB. A loaded dump can take many times as much.
guard_space() {
  has_room "$1" ||
    fail noRoom "it needs $(($1 / 1024)) MiB, and $((free / 1024)) MiB and $inodes inodes are free, of which $((reserve / 1024)) MiB and $reserve_inodes are a reserve"
  trap give_up USR1
  (while sleep 0.2 && kill -0 $$; do has_room 0 || { kill -USR1 $$; exit; }; done) >/dev/null 2>&1 &
}
