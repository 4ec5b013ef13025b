# Begins the script of each database, which runs in its container and takes the credentials as its official image does.
# The first argument is the action:
#   dump   writes the dump to the output
#   ready  fails while the image's entrypoint still sets the database up with a server of its own
#   load   reads the dump from the input
#   is_started  is like ready, for a server on restored files
#   check  makes a query and a write, and leaves nothing behind
# The others are pairs that spell out settings, as server-settings.ts explains.
# Lines of the error output that begin with `note: ` or `warning: ` reach the user.

variable() {
  case $1 in ''|[0-9]*|*[!A-Za-z0-9_]*) ;; *) eval "printf %s \"\$$1\"" ;; esac
}

content() { [ ! -f "$1" ] || cat <"$1"; }

# Prints the first of these variables that is set, or the file that its variant with _FILE names.
setting() {
  for name; do
    value=$(variable "$name") file=$(variable "${name}_FILE")
    if [ -n "$value" ]; then printf %s "$value"; return; elif [ -n "$file" ]; then cat "$file"; return; fi
  done
}

# piped PRODUCER CONSUMER joins two commands by a pipe, and fails if either does. Not every shell has pipefail.
piped() {
  { failed=$({ { (eval "$1") || echo producer >&5; } | (eval "$2") >&6 || echo consumer; } 5>&1); } 6>&1
  [ -z "$failed" ]
}

# Ends a check well. The argument says why it has made no write.
passed() {
  if [ -n "$1" ]; then rest="but no write was tried: $1"; else rest='and accepts a query and a write'; fi
  echo "note: the database has started on these files, $rest" >&2
  exit 0
}

# files.sh looks for these words, and marks the files of the backup.
rejected() { echo "warning: the database rejects the password that the service's variables give user $1" >&2; }

is_bitnami() { [ -n "$BITNAMI_APP_NAME" ]; }

action=$1 spelled='' piece='' server_port='' server_password='' server_file='' server_set=''
shift
# shellcheck disable=SC2034 # No database needs all settings.
while [ $# -ge 2 ]; do
  case $1 in default|read) ;; *) spelled=$spelled$piece piece='' ;; esac
  case $1 in
    text) piece=$2 ;;
    variable) piece=$(variable "$2") ;;
    default) piece=${piece:-$2} ;;
    read) piece=$(content "$piece$2") ;;
    is)
      case $2 in
        port) server_port=$spelled ;;
        password) server_password=$spelled ;;
        file) server_file=$spelled ;;
        set) server_set=$spelled ;;
      esac
      spelled='' ;;
  esac
  shift 2
done

# The server with which Bitnami's images set a database up looks like the real one.
if { [ "$action" = ready ] || [ "$action" = is_started ]; } && is_bitnami && grep -qs '/opt/bitnami/scripts/[a-z-]*/setup[.]sh' /proc/[0-9]*/cmdline; then
  echo 'the image still sets the database up' >&2
  exit 1
fi
