# Extends stack.yml with a job, which docker CLI 20.10 refuses.
version: "3.9"
services:
  once:
    image: busybox
    command: ["true"]
    deploy: { mode: replicated-job, replicas: 2, restart_policy: { condition: on-failure } }
