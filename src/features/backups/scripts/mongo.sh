# The password goes through a file, because every user of the node can read arguments.

. ./parts/database.sh

user=$(setting MONGO_INITDB_ROOT_USERNAME)

tool() {
  [ -z "$server_port" ] || set -- "$@" --port "$server_port"
  [ -n "$user" ] || { "$@"; return; }
  "$@" --username "$user" --authenticationDatabase admin --config /dev/fd/3 3<<END
password: '$(setting MONGO_INITDB_ROOT_PASSWORD | sed "s/'/''/g")'
END
}

dump() {
  tool mongodump --archive
}

answers() { tool mongodump --db admin --collection none --archive </dev/null; }

# Such a server never answers by itself, so the load gets to say what is wrong.
awaits_its_set() { answers 2>&1 | grep -Eq 'Not(Primary|Master)OrSecondary'; }

ready() {
  { answers && [ ! -e /tmp/docker-entrypoint-temp-mongod.pid ] && answers; } || awaits_its_set
}

load() {
  if awaits_its_set; then
    echo 'the server waits for its replica set: name the set with --replSet in the command, not in a configuration file' >&2
    exit 1
  fi
  tool mongorestore --archive --stopOnError || exit
  [ -z "$server_set" ] ||
    echo "warning: a dump lacks the configuration of replica set $server_set, so the database answers no query until you or its health check run rs.initiate() as at its first start" >&2
}

"$action"
