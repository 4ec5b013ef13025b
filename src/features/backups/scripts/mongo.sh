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

ready() {
  answers() { tool mongodump --db admin --collection none --archive; }
  answers && [ ! -e /tmp/docker-entrypoint-temp-mongod.pid ] && answers
}

load() {
  tool mongorestore --archive --stopOnError
}

"$action"
