# Loads the restored dump into a new database, before the migration. If the tables exist, it fails and changes
# nothing: give the volume pg a name that was never used.
#   sudo swarmctl stack deploy shop --profile backup --file compose.yaml --file load.yaml
services:
  load:
    image: postgres:17
    command: pg_restore --host db --username postgres --dbname postgres --single-transaction /dumps/shop.dump
    environment:
      PGPASSWORD: ${DB_PASSWORD}
    volumes:
      - dumps:/dumps:ro
    depends_on:
      db: { condition: service_healthy }

  migrate:
    depends_on:
      load: { condition: service_completed_successfully }
