version: "3.8"
services:
  web:
    image: busybox
    command: sh -c "echo hello >/data/index.html; exec httpd -f -p 80 -h /data"
    networks: [front, swarm]
    volumes: ["data:/data"]
    ports: ["18080:80"]
    healthcheck: { test: "wget -qO- http://localhost/", interval: 1s }
  client:
    image: busybox
    command: sh -c "until wget -qO- http://web/; do sleep 0.2; done; exec sleep 10000"
    networks: [front]
  beside:
    image: busybox
    command: sleep 10000
    network_mode: "service:web"
  far:
    image: busybox
    command: sleep 10000
    networks: { swarm: { aliases: [away] } }
networks:
  front:
  swarm: { external: true, name: open }
volumes:
  data:
