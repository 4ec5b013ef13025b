# Lets the load of MySQL or MariaDB go on after errors that cost no rows.

# A dump defines indexes within their table. This repeats the definition without them, and then adds them one by one.
# Neither changes a table that the first definition has created.
with_fallbacks='
/^USE `mysql`;$/,/^USE /b
/^DELIMITER ;;$/,/^DELIMITER ;$/b
/^CREATE TABLE `.*` \($/!b
:table
/;$/!{
  N
  btable
}
/\n  ([A-Z]+ )?KEY `/!b
p
s/^CREATE TABLE/& IF NOT EXISTS/
:key
s/^(CREATE TABLE IF NOT EXISTS (`[^\n]*`) \(\n.*),\n  (([A-Z]+ )?KEY `[^\n]*[^,\n])(,?\n.*)/\1\5\nALTER TABLE \2 ADD \3;/
tkey'

# Reads the statements, and then the errors, which name their lines. Errors from 2000 to 2999 are those of a connection.
judge='
function fail(text) { print text; failed = 1; exit 1 }
$0 == "swarmkit: errors" { has_ended = 1; next }
!has_ended {
  if (/^DELIMITER ;;$/ || /^\/\*!50001 CREATE /) { part = ++parts; is_view = !/^DELIMITER/; place[part] = database }
  if (part) {
    part_at[NR] = part
    if (match($0, /(TRIGGER|PROCEDURE|FUNCTION|EVENT|VIEW) +(IF NOT EXISTS +)?[^ (]+/) && (name[part] == "" || /^\/\*!50106 CREATE/)) {
      if (name[part] != "") { part_at[NR] = part = ++parts; place[part] = database }
      name[part] = substr($0, RSTART, RLENGTH)
    }
    if (is_view ? name[part] != "" : /^DELIMITER ;$/) part = 0
  } else if (/^USE `/) {
    database = "database " substr($0, 6, length($0) - 7) ": "
  } else if (/^CREATE TABLE `/) {
    table = NR; fallback = "CREATE TABLE IF NOT EXISTS" substr($0, 13)
  } else if (table && $0 == fallback) {
    has_fallback[table] = 1; table_at[NR] = table
  } else if (/^ALTER TABLE `.*` ADD ([A-Z]+ )?KEY `/ || /^\/\*!50003 SET sql_mode /) {
    part_at[NR] = ++parts; place[parts] = database; name[parts] = $0
    if (/^ALTER/) table_at[NR] = table
  }
  next
}
$0 == "swarmkit: loaded" { is_loaded = 1; next }
!/^ERROR / { last = $0; next }
{
  line = match($0, / at line [0-9]+/) ? substr($0, RSTART + 9, RLENGTH - 9) : ""
  sub(/ at line [0-9]+/, "")
  if (/^ERROR 2[0-9][0-9][0-9] |No space left|is full|[Oo]ut of memory/) fail($0)
  if (line in has_fallback) { is_missing[line] = 1; next }
  if ((line in table_at) && !(table_at[line] in is_missing)) next
  if (!(line in part_at)) fail($0)
  if (++count <= 20) print "warning: " place[part_at[line]] "not restored: " name[part_at[line]] " " $0
}
END {
  if (failed) exit 1
  if (!is_loaded) fail("the client has stopped before the end of the dump: " last)
  if (count > 20) print "warning: " count - 20 " more such statements have failed"
}'

# Without awk, every error counts. Error 1061 says that an index exists already.
forgivingly() {
  command -v awk >/dev/null || { sql --binary-mode; return; }
  {
    errors=$({ LC_ALL=C sed -E "$with_fallbacks" && echo "SELECT 'swarmkit: loaded';"; } | tee /dev/fd/4 |
      sql --binary-mode --force --skip-reconnect 2>&1 | grep -aE '^(ERROR|[^ ]+:) ' | grep -av '^ERROR 1061 ' | head -n 10000)
    printf '\nswarmkit: errors\n%s\n' "$errors"
  } 4>&1 | cut -b -400 | LC_ALL=C awk "$judge" >&2
}
