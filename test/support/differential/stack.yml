# All fields of a stack that the docker CLI supports in a swarm.
version: "3.9"
services:
  web:
    image: busybox
    entrypoint: ["sleep"]
    command: ["1000"]
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    configs:
      - plain
      - { source: expanded, target: /etc/app.conf, uid: "3", gid: "4", mode: 0440 }
    secrets:
      - plain
      - { source: known, target: other, uid: "5", gid: "6", mode: 0400 }
    dns: [10.1.1.1]
    dns_search: [x.example]
    environment: { A: "1", TASK: "{{.Task.Slot}}" }
    extra_hosts: ["somehost:10.2.2.2"]
    healthcheck: { test: ["CMD", "true"], interval: 2s, timeout: 4s, retries: 3, start_period: 1s }
    hostname: "h{{.Task.Slot}}"
    init: true
    isolation: default
    labels: { inner: "1" }
    logging: { driver: json-file, options: { max-size: "2m" } }
    networks:
      default: {}
      back: { aliases: [bb, cc] }
    ports:
      - "8081:80"
      - { target: 90, published: 9090, protocol: udp, mode: host }
    read_only: true
    stdin_open: true
    stop_grace_period: 2s
    stop_signal: SIGINT
    sysctls: { net.core.somaxconn: 300 }
    tmpfs: [/run2]
    tty: true
    ulimits: { nproc: 65535, nofile: { soft: 2000, hard: 4000 } }
    user: nobody
    working_dir: /tmp
    volumes:
      - data:/data:ro
      - /etc:/hostetc:ro
      - { type: volume, source: known, target: /v2, volume: { nocopy: true } }
      - { type: tmpfs, target: /t, tmpfs: { size: 1000000 } }
      - { type: bind, source: /usr, target: /hostusr, bind: { propagation: rslave } }
    deploy:
      mode: replicated
      replicas: 2
      endpoint_mode: vip
      labels: { outer: x }
      placement:
        constraints: ["node.labels.disk == ssd"]
        preferences: [{ spread: node.labels.zone }]
        max_replicas_per_node: 5
      resources:
        limits: { cpus: "0.5", memory: 50M, pids: 50 }
        reservations:
          cpus: "0.1"
          memory: 10M
          generic_resources: [{ discrete_resource_spec: { kind: gpu, value: 1 } }]
      restart_policy: { condition: on-failure, delay: 1s, max_attempts: 3, window: 20s }
      rollback_config:
        { parallelism: 1, delay: 0s, failure_action: pause, monitor: 1s, max_failure_ratio: 0.1, order: stop-first }
      update_config:
        { parallelism: 2, delay: 1s, failure_action: continue, monitor: 1s, max_failure_ratio: 0.2, order: start-first }
  everywhere:
    image: busybox
    command: sleep 1000
    deploy: { mode: global, endpoint_mode: dnsrr }
  direct:
    image: busybox
    command: sleep 1000
    networks: [machine]
configs:
  plain: { file: ./stack.yml, labels: { x: "y" } }
  expanded: { file: ./stack.yml, template_driver: golang, name: named }
secrets:
  plain: { file: ./stack.yml, template_driver: golang }
  known: { external: true, name: sec }
volumes:
  data: { driver: local, driver_opts: { type: tmpfs, device: tmpfs, o: size=2m }, labels: { v: "1" } }
  known: { external: true, name: outside }
networks:
  default: { driver: overlay, labels: { kind: d } }
  back:
    driver: overlay
    internal: true
    attachable: true
    driver_opts: { com.docker.network.driver.mtu: "1300" }
    ipam: { config: [{ subnet: 10.55.0.0/24 }] }
  machine: { external: true, name: host }
