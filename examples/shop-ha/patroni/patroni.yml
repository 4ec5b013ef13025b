scope: shop
etcd3:
  hosts: [etcd1:2379, etcd2:2379, etcd3:2379]
restapi:
  listen: 0.0.0.0:8008

postgresql:
  listen: 0.0.0.0:5432
  use_unix_socket: true
  parameters: { shared_buffers: 128MB }
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  # A new standby is copied at once, instead of after the primary's next checkpoint.
  basebackup: { checkpoint: fast }
  pg_hba:
    - local all all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256

# Only the very first start reads this. Later, change the settings under dcs with
# `patronictl edit-config --set KEY=VALUE --force`.
bootstrap:
  # The locale decides how text is sorted. This one is that of the image postgres:17.
  initdb: [data-checksums, encoding: UTF8, locale: en_US.utf8]
  dcs:
    # A commit is acknowledged only when a standby has it too. Without a standby, commits wait.
    synchronous_mode: quorum
    synchronous_mode_strict: true
    # The quorum already protects acknowledged rows. With the default of 1 MiB, no standby takes over during a bulk write.
    maximum_lag_on_failover: 1099511627776
    # Seconds until a silent primary is replaced. Patroni allows no less.
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    # The primary keeps running without etcd, as long as it reaches both standbys.
    failsafe_mode: true
    postgresql:
      # A former primary becomes a standby by itself.
      use_pg_rewind: true
