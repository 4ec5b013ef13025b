# Runs Redis in the role that the Sentinels give it, and hands the primary's role over before it stops.
# The arguments are flags of redis-server.
me=$(hostname)

ask() { sentinel=$1; shift; timeout 2 redis-cli -h "$sentinel" -p 26379 sentinel "$@" db 2>/dev/null | head -n 1; }

# Prints each name that a Sentinel gives the primary.
primaries() { for one in $SENTINELS; do ask "$one" get-master-addr-by-name; done | sort -u; }

replication() { redis-cli info replication | tr -d '\r' | sed -n "$1"; }

replicas_lag() { replication 's/^slave.*state=online,offset=\([0-9]*\).*/\1/p' | awk "\$1 < $1" | grep -q .; }

hand_over() {
  replication '/^role:master/,/^$/p' | grep -q state=online || return 0
  # From here on, no write is acknowledged. The pause outlasts the grace period.
  redis-cli client pause 600000 write
  offset=$(replication 's/^master_repl_offset://p')
  for _ in $(seq 50); do replicas_lag "$offset" || break; sleep 0.2; done
  for _ in $(seq 10); do
    named=$(primaries)
    echo "$named" | grep -qx "$me" || return 0
    [ "$named" != "$me" ] || for one in $SENTINELS; do [ -z "$(ask "$one" failover)" ] || break; done
    sleep 2
  done
}

until primary=$(primaries) && [ "$(echo "$primary" | wc -w)" = 1 ]; do sleep 1; done
[ "$primary" = "$me" ] || set -- "$@" --replicaof "$primary" 6379
redis-server --protected-mode no --replica-announce-ip "$me" "$@" &
server=$!
trap 'hand_over; kill $server; wait $server; exit' TERM
wait $server
