# A new base image replaces all members, and debian:13 gets one every few weeks. So this tag has a date.
FROM debian:trixie-20260803
# Each deployment with --no-cache gets the security updates since that date.
RUN apt-get update \
 && apt-get upgrade --yes \
 && apt-get install --yes --no-install-recommends etcd-server etcd-client curl \
 && rm -rf /var/lib/apt/lists/*
# With a fixed user id, every later build can read the volumes.
RUN usermod --uid 999 etcd
COPY entrypoint /usr/local/bin/
ENV ETCD_DATA_DIR=/var/lib/etcd/data \
    ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 \
    ETCD_INITIAL_CLUSTER=etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380 \
    ETCD_AUTO_COMPACTION_RETENTION=1h \
    ETCDCTL_ENDPOINTS=etcd1:2379,etcd2:2379,etcd3:2379
USER etcd
ENTRYPOINT ["entrypoint"]
CMD ["etcd"]
