# Passes that files may spoil by changing.
passes_max=3

# For so long, further passes wait for files that were there at the start, and only grow.
upload_seconds=${BACKUP_UPLOAD_SECONDS:-300}

# Compares the listings before and after a pass. A file that the run's first listing lacks is an addition, which may
# change freely. That does not hold for a renamed file, nor for a journal of SQLite, which belongs to an old file.
# Prints `grew PATH` or `changed PATH` for the others, and writes the paths of all unchanged files to `whole`.
compare='
{ name = substr($0, index($0, " /") + 1) }
name ~ /-shm$/ { print name >whole; next }
FILENAME == ARGV[1] { old[name]; named[$1 " " $2 " " $3] = name; next }
FILENAME == ARGV[2] { before[name] = $0; next }
before[name] == $0 { print name >whole; delete before[name]; next }
{
  split(before[name], was, " "); delete before[name]
  if (name ~ /-(wal|journal)$/ || strict || (!(name in old) && ($1 " " $2 " " $3) in named)) print "changed", name
  else if (name in old) print (was[1] == $1 && was[2] < $2 ? "grew" : "changed"), name
}

END { for (name in before) if (name in old || strict || name ~ /-(wal|journal)$/) print "changed", name }'

# Prints a pattern of restic for each path in the output of `restic ls`, unless it is listed or has a listed one below it.
not_whole='
FILENAME != ARGV[3] { do whole[$0]; while (sub(/\/[^\/]*$/, "") && !($0 in whole)); next }
index($0, ENVIRON["BACKUP_PATH"] "/") == 1 && !($0 in whole) && !/\/\.?\.?$/ {
  gsub(/[[*?\\]/, "\\\\&"); gsub(/[$]/, "$$")
  print $0 "/"
}'

# Backs up files. A listing has one line for each, so additions are not told apart while a name has a line break. The
# wait after a listing lets a later write change a time that has only whole seconds. A write through mmap changes that
# time only if its page was flushed since the last one.
files() { find "$path" -name '*.swarmkit-partial' -prune -o ! -type d "$@"; }
folders() { find "$path" -name '*.swarmkit-partial' -prune -o -type d -print 2>/dev/null; }
listing() { files -exec stat -c '%i %s %Y %z %n' {} + 2>/dev/null; }

# These are not empty while PostgreSQL, MySQL or MongoDB runs. Its files are copied only with a pause then.
live_files() { find "$path" "$path$BACKUP_DIRECTORY" -maxdepth 3 -type f -size +0c \( -name postmaster.pid -o -name ibtmp1 -o -name mongod.lock \) | head -n 1; }

has_data() { [ "$BACKUP_EMPTY" = allow ] || [ -n "$(files -type f -size +0c -print | head -n 1)" ]; }

check_volume() {
  has_data || fail empty
  [ -n "$no_pause" ] || return 0
  live=$(live_files)
  [ -z "$live" ] || { [ -z "$kind" ] || refuse_dump; fail database "$live; $no_pause"; }
}

# restic takes a file from the parent if its times are the same, so the parent must not be a pass that was rejected.
find_parent() {
  run restic --no-lock snapshots --json --host "$host" --path "$path" --tag verified --latest 1 >"$work/parent"
  parent=$(sed -n 's/.*"id":"\([0-9a-f]*\)".*/--parent=\1/p' "$work/parent")
}

# False if files have changed, or could not be read. The arguments are flags of restic. A listing fails at each file that
# vanishes, so `cat` tells whether it was written: a file that it lacks would be left out as an addition.
one_pass() {
  folders | cat >"$work/folders" && listing | cat >"$work/before" || fail notStored
  [ "$passes" != 1 ] || cp "$work/before" "$work/first" || fail notStored
  run sync -f "$path"
  run sleep "$passes"
  pass=pass:$(cat /proc/sys/kernel/random/uuid) unread=''
  locked backup --host "$host" --tag "unfinished,$tags,$pass" --exclude '*.swarmkit-partial' "${parent:---force}" "$@" "$path"
  case $? in 0) ;; 3) unread=yes ;; *) fail notStored ;; esac
  await_partners
  [ -z "$unread" ] || return 1
  listing | cat >"$work/after" || fail notStored
  strict=$(files -path "$(printf '*\n*')" -print | head -c 1)
  : >"$work/whole"
  awk -v whole="$work/whole" -v strict="$strict" "$compare" "$work/first" "$work/before" "$work/after" >"$work/changes" ||
    fail unreadable
  [ -s "$work/changes" ] || return 0
  echo "changed meanwhile: $(head -n 1 "$work/changes" | cut -d ' ' -f 2-)"
  sqlite=$(head -n 100 "$work/changes" | cut -d ' ' -f 2- | sed -E 's/-(wal|journal)$//' | while IFS= read -r name; do
    [ ! -f "$name" ] || [ "$(head -c 15 "$name" | tr -d '\000')" != 'SQLite format 3' ] || { echo "$name"; break; }
  done)
  return 1
}

awaits_upload() {
  [ "$changing" != allow ] && [ -z "$sqlite" ] && ! grep -q ^changed "$work/changes" && [ "$(date +%s)" -lt "$until" ]
}

is_unchanged() {
  cmp -s "$work/before" "$work/after" && folders | cmp -s - "$work/folders" &&
    [ -z "$(find "$path" -type d -newer "$work/before" | head -n 1)" ]
}

leave_out_additions() {
  [ -z "$strict" ] && ! is_unchanged || return 0
  [ -s "$work/whole" ] || [ "$BACKUP_EMPTY" = allow ] || fail empty
  run restic --no-lock ls --tag "$pass" latest >"$work/stored" &&
    awk "$not_whole" "$work/whole" "$work/folders" "$work/stored" >"$work/added" || fail notStored
  [ -s "$work/added" ] || return 0
  echo "files and folders that were added during the run, and wait for the next: $(wc -l <"$work/added")"
  locked rewrite --quiet --forget --tag "$pass" --exclude-file "$work/added" || fail notStored
}

# Sets `state` if it has stored the volume as it was at one instant.
first_pass() {
  passes=1
  find_parent
  if find_sparse_files; then
    one_pass --exclude-file "$work/sparse"
    store_changes copy
  elif one_pass; then
    # Without its additions, the volume is as it was before the pass, which is not the instant of its partners.
    if [ -z "$has_partners" ]; then :; elif is_unchanged; then store_changes keep; else store_changes copy; fi
    [ -n "$state" ] || { leave_out_additions; state=complete; }
  else
    store_changes copy
  fi
  end_watch
}

# PostgreSQL may have its log or some tables elsewhere. Prints a tag for each such link or mount point.
needs_tags() {
  [ -n "$kind" ] || return 0
  find "$path" \( -name pg_wal \( -type l -o -empty \) -o -path '*/pg_tblspc/*' -type l \) 2>/dev/null | while IFS= read -r link; do
    printf ',needs:%s' "$({ readlink "$link" || echo pg_wal; } | sed 's/%/%25/g; s/,/%2C/g; s/]/%5D/g')"
  done
}

drop_scattered() {
  [ "$kind" != postgres ] || [ -z "$needs" ] ||
    state='' no_pause='the database has further files outside this volume, which need a backup at the same time'
}

# Stores the files of a volume that gets a dump too, if one pass is enough.
try_files() {
  if ! has_data; then no_pause='it holds no data'; end_watch; return; fi
  [ -n "$BACKUP_HAS_PARTNERS" ] || drop_scattered
  watch_files
  if [ -n "$no_pause" ] && { [ "$kind" != custom ] || [ -n "$(live_files)" ]; }; then end_watch; return; fi
  create
  first_pass
  [ -z "$state" ] || [ -n "$together" ] || drop_scattered
}

store_files() {
  until=$(($(date +%s) + upload_seconds))
  watch_files
  check_volume
  first_pass
  while [ -z "$state" ]; do
    forget --tag unfinished --keep-last 3
    [ -z "$unread" ] || fail unreadable
    check_volume
    if [ $passes -ge $passes_max ] && ! awaits_upload; then accept_changing; break; fi
    passes=$((passes + 1))
    if one_pass; then leave_out_additions; state=complete; fi
  done
}

accept_changing() {
  if [ "$changing" != allow ]; then
    [ -z "$sqlite" ] || fail sqlite "$sqlite; $no_pause"
    fail changing "$no_pause"
  fi
  [ -z "$sqlite" ] || echo "warning: the SQLite database $sqlite was not copied consistently" >&2
  state=complete,changing
}

# Unlogged tables and those of MyISAM do not survive a crash. Without a fingerprint, a restore prefers their dump.
fingerprint_tag() {
  [ -z "$BACKUP_FINGERPRINT" ] ||
    [ -n "$(files \( -name '[0-9]*_init' -o -name '*.MYD' ! -path "$path$BACKUP_DIRECTORY/mysql/*" \) -print | head -n 1)" ] ||
    echo ",fingerprint:$BACKUP_FINGERPRINT"
}

# The script of the database says so before its dump, which may then fail.
passwords_tag() {
  ! grep -qs 'the database rejects the password' "$pipe/notes" "$pipe/verdict" || echo ,other-passwords
}

# model/snapshots.ts explains the tags.
finish_files() {
  added=${1:-$state}$(fingerprint_tag)$(passwords_tag)$together
  [ "$state" = complete,changing ] || added=$added,verified
  [ "$state" != instant ] || added=$added,split
  locked tag --quiet --tag "$pass" --remove unfinished --add "$added"
  restic --no-lock snapshots --json --tag "$pass,$added" | grep -q "$pass" || fail notStored
}
