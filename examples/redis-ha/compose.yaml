# Redis with Sentinel on three nodes. Updates and drains lose no acknowledged write.
# Clients ask sentinel:26379 for the primary of "db".
services:
  redis:
    image: redis:8
    hostname: redis-{{.Task.Slot}}
    command: [sh, /member.sh, --appendonly, "yes"]
    configs: [{ source: member, target: /member.sh }]
    environment:
      SENTINELS: sentinel-1 sentinel-2 sentinel-3
    volumes: ["redis:/data"]
    # A replica is healthy only once it has the primary's data. An update waits for that.
    healthcheck:
      test: redis-cli info replication | grep -Eq '^(role:master|master_link_status:up)'
      interval: 2s
      start_period: 10m
    stop_grace_period: 1m
    deploy:
      replicas: 3
      labels: { com.swarmkit.member-of: redis }

  # Sentinel writes the current primary into its configuration, so that is on a volume.
  sentinel:
    image: redis:8
    hostname: sentinel-{{.Task.Slot}}
    command:
      - sh
      - -c
      - |
        [ -f /data/sentinel.conf ] || cat >/data/sentinel.conf <<END
        sentinel resolve-hostnames yes
        sentinel announce-hostnames yes
        sentinel announce-ip $$(hostname)
        sentinel monitor db redis-1 6379 2
        sentinel down-after-milliseconds db 10000
        sentinel failover-timeout db 15000
        END
        exec redis-server /data/sentinel.conf --sentinel
    volumes: ["sentinel:/data"]
    healthcheck:
      test: redis-cli -p 26379 ping
      interval: 2s
    deploy:
      replicas: 3
      labels: { com.swarmkit.member-of: sentinel }

configs:
  member: { file: member.sh }

volumes:
  redis: { name: "${COMPOSE_PROJECT_NAME}_redis-{{.Task.Slot}}" }
  sentinel: { name: "${COMPOSE_PROJECT_NAME}_sentinel-{{.Task.Slot}}" }
