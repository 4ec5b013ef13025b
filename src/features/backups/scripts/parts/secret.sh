# Reads lines of NAME=value and runs none of them. A message never quotes a line, which may hold a password.
# The rules are those of src/base/shell-env.ts. Jobs need not have iconv, so they read only ASCII in UTF-16.
as_text() {
  nuls=$(tr -cd '\000' <"$1" | wc -c) ascii=$(tr -cd '\t\n\r -~' <"$1" | wc -c)
  if [ "$nuls" -eq 0 ]; then sed "1s/^$(printf '\357\273\277')//" "$1"
  elif [ "$nuls" -eq "$ascii" ] && [ "$(wc -c <"$1")" -le $((2 * ascii + 2)) ]; then tr -cd '\t\n\r -~' <"$1"
  else return 1; fi
}

unquoted() {
  case $1 in
    \'*) pattern="s/^'([^']*)'[[:space:]]*(#.*)?$/=\\1/p" ;;
    \"*) pattern='/^"([^"\\]|\\.)*"[[:space:]]*(#.*)?$/!d; s/^"(([^"\\]|\\.)*)".*/=\1/; s/\\(["\\$])/\1/g; p' ;;
    *) pattern='s/[[:space:]]+#.*//; s/[[:space:]]+$//; s/^/=/p' ;;
  esac
  printf '%s\n' "$1" | sed -En "$pattern"
}

read_secret() {
  [ -r "$1" ] || fail secret "the job has no $1"
  text=$(as_text "$1") || fail secret 'it is not UTF-8'
  text=$(printf '%s\n' "$text" | sed "s/$(printf '\r')$//" | tr '\r' '\n' |
    sed -E 's/^[[:space:]]*(export[[:space:]]+)?//; s/^([A-Za-z0-9_]+)[[:space:]]*=[[:space:]]+#.*/\1=/
      s/^([A-Za-z0-9_]+)[[:space:]]*=[[:space:]]*/\1=/')
  number=0 cut=
  while IFS= read -r line; do
    number=$((number + 1))
    case $line in ''|'#'*) continue ;; *=*) name=${line%%=*} ;; *) name= ;; esac
    case $name in
      http_proxy|https_proxy|no_proxy) ;;
      ''|[0-9]*|*[!A-Z0-9_]*|PATH|IFS) fail secret "line $number is not NAME=value with a name in capitals" ;;
    esac
    value=$(unquoted "${line#*=}")
    [ -n "$value" ] || fail secret "the quotes in line $number do not enclose the value"
    case $line in
      RESTIC_PASSWORD=[\'\"]*) cut= ;;
      RESTIC_PASSWORD=*[[:space:]]'#'*) cut="the password in line $number has no quotes, so it ends where a comment begins with #" ;;
    esac
    export "$name$value"
  done <<END
$text
END
  [ -n "$RESTIC_REPOSITORY" ] || fail secret 'it has no RESTIC_REPOSITORY'
  [ -n "$RESTIC_PASSWORD$RESTIC_PASSWORD_FILE$RESTIC_PASSWORD_COMMAND" ] || fail secret 'it has no RESTIC_PASSWORD'
}
