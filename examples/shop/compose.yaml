# In this folder, on a manager:   sudo swarmctl stack deploy shop
# Add an order and list all:      curl --data tea http://127.0.0.1:8080/
# With nightly backups:           give the swarm a repository, as in docs/operate/disaster-recovery.md
x-app: &app
  build: app
  environment:
    PGHOST: db
    PGUSER: postgres
    PGPASSWORD: ${DB_PASSWORD:?set it in .env}

services:
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes:
      - pg:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready --host 127.0.0.1 --username postgres
      interval: 2s
      retries: 30

  migrate:
    <<: *app
    command: /app/migrate
    depends_on:
      db: { condition: service_healthy }

  web:
    <<: *app
    ports:
      - ${PORT:-8080}:8080
    depends_on:
      migrate: { condition: service_completed_successfully }
    healthcheck:
      test: busybox wget -q --spider http://127.0.0.1:8080/health
      interval: 2s
      retries: 10
    deploy:
      replicas: 2
      update_config: { order: start-first }
      # A domain with HTTPS, if the variable is set: see docs/deploy/https.md.
      labels: { com.swarmkit.host: "${SHOP_DOMAIN:+${SHOP_DOMAIN}:8080}" }

volumes:
  pg:
    labels:
      # Another time for its backups, if the variable is set, as to "0 3 * * *".
      com.swarmkit.backup: ${BACKUPS:-}
