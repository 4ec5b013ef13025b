# The shop that survives the loss of any one of three servers: see docs/operate/high-availability.md.
x-app: &app
  build: app
  image: shop-app
  environment:
    # libpq tries the members until it finds the primary. The timeouts let it give up on a dead one.
    DATABASE_URL: "postgresql://postgres@db1,db2,db3/postgres?target_session_attrs=read-write\
      &connect_timeout=2&tcp_user_timeout=4000&keepalives_idle=2&keepalives_interval=1"
    PGPASSWORD: ${DB_PASSWORD:?set it in .env}
    S3_URL: ${S3_URL}
    S3_REGION: ${S3_REGION}
    S3_KEY_ID: ${S3_KEY_ID}
    S3_SECRET: ${S3_SECRET}

# PostgreSQL under Patroni: one primary and two standbys.
x-db: &db
  build: patroni
  image: shop-patroni
  environment:
    PGDATA: /var/lib/postgresql/data/pgdata
    PATRONI_SUPERUSER_PASSWORD: ${DB_PASSWORD}
    PATRONI_REPLICATION_PASSWORD: ${DB_PASSWORD}
  # A standby is healthy only while it follows the primary. Updates and drains wait for that.
  healthcheck:
    test: curl -fsS http://127.0.0.1:8008/health | grep -qE '"(primary|streaming)"'
    interval: 10s
    retries: 12
  stop_grace_period: 1m
  deploy:
    labels: { com.swarmkit.member-of: db }

# Patroni elects the primary through etcd.
x-etcd: &etcd
  build: etcd
  image: shop-etcd
  healthcheck: { test: "curl -fsS http://127.0.0.1:2379/health", interval: 10s, retries: 12 }
  deploy:
    labels: { com.swarmkit.member-of: etcd }

# Once the swarm has a repository, it backs these up every night. The variable chooses another time, such as "0 3 * * *".
x-backup: &backup
  labels: { com.swarmkit.backup: "${BACKUPS:-}" }

services:
  db1: { <<: *db, hostname: db1, volumes: ["db1:/var/lib/postgresql/data"] }
  db2: { <<: *db, hostname: db2, volumes: ["db2:/var/lib/postgresql/data"] }
  db3: { <<: *db, hostname: db3, volumes: ["db3:/var/lib/postgresql/data"] }

  etcd1: { <<: *etcd, hostname: etcd1, volumes: ["etcd1:/var/lib/etcd"] }
  etcd2: { <<: *etcd, hostname: etcd2, volumes: ["etcd2:/var/lib/etcd"] }
  etcd3: { <<: *etcd, hostname: etcd3, volumes: ["etcd3:/var/lib/etcd"] }

  # It waits for a primary by itself, so it depends on no single member.
  migrate:
    <<: *app
    command: /app/migrate

  web:
    <<: *app
    depends_on:
      migrate: { condition: service_completed_successfully }
    healthcheck: { test: "curl -fsS http://127.0.0.1:8080/health", interval: 10s }
    deploy:
      replicas: 3
      update_config: { order: start-first }
      labels: { com.swarmkit.host: "${SHOP_DOMAIN:?set it in .env}:8080" }

volumes:
  db1: *backup
  db2: *backup
  db3: *backup
  # Patroni fills an empty etcd again, so these need no backup.
  etcd1:
  etcd2:
  etcd3:
