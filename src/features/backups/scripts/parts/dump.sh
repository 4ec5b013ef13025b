# Seconds from the end of a dump until its node must have judged it. restic holds a lock meanwhile.
verdict_seconds=300

# restic stores nothing if the command that gives it the dump fails, and that waits for the node's verdict. `store_dump`
# is false if it has stored no dump. It sets `dump_failed` unless the files alone will do.
await_verdict='until [ -e "$0/verdict" ]; do sleep 0.1; done; [ "$(cat "$0/verdict")" = ok ]'

refuse_dump() {
  [ -z "$BACKUP_REFUSAL" ] || fail notAllowed "$BACKUP_REFUSAL"
  [ -z "$beside" ] || fail mixed "$beside; $no_pause"
  [ -n "$BACKUP_SERVED" ] || fail stockNode
  fail notDumped "$(cat "$pipe/verdict")"
}

store_dump() {
  case $kind in
    custom) dump_failed=yes ;;
    redis) beside=$(files -print | grep -Ev '\.(rdb|aof|manifest|log|pid)$|/\.[^/]*$' | head -n 1) ;;
    *) [ -n "$(live_files)" ] || return 1
      beside=$(find "$path" \( -path "$path$BACKUP_DIRECTORY" -o -path "$path/.*" \) -prune -o -type f -print | head -n 1) ;;
  esac
  [ -z "$beside" ] && [ -n "$BACKUP_SERVED" ] || return 1
  create
  mkdir -p "$pipe"
  locked backup --host "$host" --tag "complete,$tags$together,dump:$kind" --stdin-filename "$path" \
    --stdin-from-command -- sh -c 'mkfifo "$0/data" && cat "$0/data" && timeout "$2" sh -c "$1" "$0"' \
    "$pipe" "$await_verdict" $verdict_seconds && { cat "$pipe/notes"; return 0; }
  case $(cat "$pipe/verdict" 2>/dev/null) in
    ''|ok) fail notStored ;;
    'no task of the database runs on this node') return 1 ;;
    *) if [ "$kind" = redis ]; then echo "warning: $(cat "$pipe/verdict")" >&2; else dump_failed=yes; fi; return 1 ;;
  esac
}
