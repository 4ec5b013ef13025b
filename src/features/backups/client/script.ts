import { BACKUP_FAILURES, PARTIAL_SUFFIX } from '../model/index.js';
import { DATABASES } from '../../data/model/index.js';

/** The name of the secret's file in a task. */
export const SECRET_FILE = 'restic.env';

/** Tags of snapshots. One is unfinished until the job has seen that it is whole. */
export const TAGS = {
  unfinished: 'unfinished',
  complete: 'complete',
  changing: 'changing',
  volume: 'volume:',
} as const;

/** A restore writes below this directory, so that the volume itself gets the owner and mode that it had. */
export const RESTORE_ROOT = '/restore';

/** Seconds until a repository counts as unreachable. restic itself would try for a quarter of an hour. */
const OPEN_SECONDS = 90;

/** Minutes to wait for the locks of other runs. The job's deadline usually ends the wait sooner. */
const LOCK_MINUTES_MAX = 720;

const LIVE_FILES = DATABASES.flatMap(({ liveFile }) => (liveFile ? `-name ${liveFile}` : [])).join(' -o ');

const fail = (kind: keyof typeof BACKUP_FAILURES): string =>
  `fail ${BACKUP_FAILURES[kind].exitCode} "${BACKUP_FAILURES[kind].why}"`;

/** The shell is process 1, and has to pass on a stop, or restic would leave its lock. */
const BASICS = `
fail() { echo "$2\${3:+: $3}" >&2; exit "$1"; }
run() { "$@" & child=$!; wait "$child"; }
work=$(mktemp -d) || exit
trap 'rm -rf "$work"' EXIT
trap 'kill "$child"; wait "$child"; exit 143' TERM INT
export RESTIC_CACHE_DIR="$work/cache"
`;

/** Reads lines of NAME=value and runs none of them. A message never quotes a line, which may hold a password. */
const READ_SECRET = `
as_text() {
  nuls=$(tr -cd '\\000' <"$1" | wc -c) ascii=$(tr -cd '\\t\\n\\r -~' <"$1" | wc -c)
  if [ "$nuls" -eq 0 ]; then sed "1s/^$(printf '\\357\\273\\277')//" "$1"
  elif [ "$nuls" -eq "$ascii" ] && [ "$(wc -c <"$1")" -le $((2 * ascii + 2)) ]; then tr -cd '\\t\\n\\r -~' <"$1"
  else return 1; fi
}
unquoted() {
  case $1 in
    \\'*) pattern="s/^'([^']*)'[[:space:]]*(#.*)?$/=\\\\1/p" ;;
    \\"*) pattern='/^"([^"\\\\]|\\\\.)*"[[:space:]]*(#.*)?$/!d; s/^"(([^"\\\\]|\\\\.)*)".*/=\\1/; s/\\\\(["\\\\$])/\\1/g; p' ;;
    *) pattern='s/[[:space:]]+#.*//; s/[[:space:]]+$//; s/^/=/p' ;;
  esac
  printf '%s\\n' "$1" | sed -En "$pattern"
}
read_secret() {
  [ -r "$1" ] || ${fail('secret')} "the job has no $1"
  text=$(as_text "$1") || ${fail('secret')} 'it is not UTF-8'
  text=$(printf '%s\\n' "$text" | sed "s/$(printf '\\r')$//" | tr '\\r' '\\n' |
    sed -E 's/^[[:space:]]*(export[[:space:]]+)?//; s/^([A-Za-z0-9_]+)[[:space:]]*=[[:space:]]+#.*/\\1=/
      s/^([A-Za-z0-9_]+)[[:space:]]*=[[:space:]]*/\\1=/')
  number=0 cut=
  while IFS= read -r line; do
    number=$((number + 1))
    case $line in ''|'#'*) continue ;; *=*) name=\${line%%=*} ;; *) name= ;; esac
    case $name in
      http_proxy|https_proxy|no_proxy) ;;
      ''|[0-9]*|*[!A-Z0-9_]*|PATH|IFS) ${fail('secret')} "line $number is not NAME=value with a name in capitals" ;;
    esac
    value=$(unquoted "\${line#*=}")
    [ -n "$value" ] || ${fail('secret')} "the quotes in line $number do not enclose the value"
    case $line in
      RESTIC_PASSWORD=[\\'\\"]*) cut= ;;
      RESTIC_PASSWORD=*[[:space:]]'#'*) cut="the password in line $number has no quotes, so it ends where a comment begins with #" ;;
    esac
    export "$name$value"
  done <<END
$text
END
  [ -n "$RESTIC_REPOSITORY" ] || ${fail('secret')} 'it has no RESTIC_REPOSITORY'
  [ -n "$RESTIC_PASSWORD$RESTIC_PASSWORD_FILE$RESTIC_PASSWORD_COMMAND" ] || ${fail('secret')} 'it has no RESTIC_PASSWORD'
}
`;

/** `is_there` is false only if restic says, with exit code 10, that there is no repository. */
const REPOSITORY = `
check_mounted() {
  case $RESTIC_REPOSITORY in /*|local:*) ;; *:*) return ;; esac
  while read -r _ point type _; do
    [ "$type" = tmpfs ] || case \${RESTIC_REPOSITORY#local:}/ in "$point"/?*|"$point"/) [ "$point" = / ] || return 0 ;; esac
  done <"$root/proc/mounts"
  ${fail('unmounted')}
}
is_there() {
  run timeout ${OPEN_SECONDS} restic --no-lock cat config >/dev/null
  case $? in 0) ;; 10) return 1 ;; 12) ${fail('password')} "$cut" ;; *) ${fail('unreachable')} ;; esac
}
locked() {
  for _ in $(seq ${LOCK_MINUTES_MAX}); do
    run restic --retry-lock 1m "$@"
    code=$?
    [ $code = 11 ] || break
    run restic unlock
  done
  return $code
}
`;

/**
 * Two jobs that create one repository at the same moment would damage it, so each waits for its turn and looks again.
 */
const BACKUP = `
files() { find "$path" ! -type d ! -name '*${PARTIAL_SUFFIX}' "$@"; }
check_volume() {
  [ ! -e "$path/.swarmkit-restoring" ] || ${fail('halfRestored')}
  [ -n "$(files -type f -size +0c | head -n 1)" ] || ${fail('empty')}
  live=$(find "$path" -maxdepth 3 -type f -size +0c \\( ${LIVE_FILES} \\))
  [ -z "$live" ] || ${fail('database')} "$live"
}
forget() { locked forget --quiet --host "$host" --path "$path" --group-by '' "$@"; }
one_pass() {
  files -exec stat -c '%n %i %s %z' {} + >"$work/before"
  check_volume
  pass=pass:$(cat /proc/sys/kernel/random/uuid)
  locked backup --host "$host" --tag "${TAGS.unfinished},${TAGS.volume}$volume,$pass" --exclude '*${PARTIAL_SUFFIX}' "$path"
  case $? in
    0) ;;
    3) forget --tag ${TAGS.unfinished} --keep-last 3; ${fail('unreadable')} ;;
    *) ${fail('notStored')} ;;
  esac
  files -exec stat -c '%n %i %s %z' {} + >"$work/after"
  cmp -s "$work/before" "$work/after" && return
  echo "changed meanwhile: $(awk -v list="$work/before" '(getline old <list) <= 0 || old != $0 { print; exit }' "$work/after")"
  return 1
}
backup() {
  check_mounted
  check_volume
  [ -z "$cut" ] || echo "note: $cut"
  is_there || { run sleep "$turn"; is_there 2>/dev/null; } || run restic init || is_there || ${fail('unreachable')}
  tags=${TAGS.complete}
  if ! one_pass && ! one_pass && ! one_pass; then
    [ "$changing" = allow ] || { forget --tag ${TAGS.unfinished} --keep-last 3; ${fail('changing')}; }
    check_volume
    tags=$tags,${TAGS.changing}
  fi
  locked tag --quiet --tag "$pass" --remove ${TAGS.unfinished} --add "$tags"
  restic --no-lock snapshots --json --tag "$pass,${TAGS.complete}" | grep -q "$pass" || ${fail('notStored')}
  forget --tag ${TAGS.unfinished} --unsafe-allow-remove-all && forget --tag ${TAGS.complete} $keep &&
    locked prune --quiet || ${fail('notExpired')}
}
`;

/** Reading takes no lock: the node that was lost may have left one. */
const RESTORE = `
snapshots() {
  is_there || ${fail('noRepository')}
  run restic --no-lock snapshots --json || ${fail('unreachable')}
}
restore() {
  target=$root${RESTORE_ROOT}$2
  [ -z "$(ls -A "$target")" ] || ${fail('occupied')}
  is_there || ${fail('noRepository')}
  touch "$target/.swarmkit-restoring" &&
    run restic --no-lock restore "$1" --target "$root${RESTORE_ROOT}" --verify --exclude-xattr security.selinux &&
    sync -f "$target" && rm "$target/.swarmkit-restoring" && sync -f "$target" || ${fail('notRestored')}
}
`;

/** BACKUP_ROOT lets the script run outside a container. An older restic would fail only on the day of the restore. */
const MAIN = `
root=$BACKUP_ROOT host=$BACKUP_HOST path=$BACKUP_PATH volume=$BACKUP_VOLUME
keep=$BACKUP_KEEP changing=$BACKUP_CHANGING turn=$BACKUP_TURN
restic restore --help | grep -q exclude-xattr || ${fail('image')}
read_secret "$root/run/secrets/${SECRET_FILE}"
"$@"
`;

/** What a task with restic and BusyBox runs. Its arguments are `backup`, `snapshots`, or `restore ID PATH`. */
export const ENTRYPOINT = ['sh', '-c', BASICS + READ_SECRET + REPOSITORY + BACKUP + RESTORE + MAIN, 'swarmkit-backup'];
