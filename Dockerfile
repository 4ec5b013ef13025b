# A node of a swarm in a container, beside the Docker Engine that runs its tasks: docs/reference/swarmd.md says how it is started.
#   npm pack && docker build --tag swarmkit-ts .
# Classic Swarm, in place of the old image `swarm` (docs/reference/classic-swarm.md):
#   npm pack && docker build --target swarm --tag swarm .
ARG BASE=node:24-slim
FROM ${BASE} AS package
# What networks between nodes need.
RUN command -v ip && command -v bridge && command -v nft && command -v iptables && command -v nsenter \
  || { apt-get update && apt-get install --yes --no-install-recommends iproute2 nftables iptables util-linux \
  && rm -r /var/lib/apt/lists; }
ADD swarmkit-ts-*.tgz /opt/
ENV PATH=/opt/package/bin:$PATH

FROM package AS swarm
ENV SWARM_HOST=:2375
EXPOSE 2375
VOLUME /root/.swarm
ENTRYPOINT ["swarm"]
CMD ["--help"]

FROM package
ENTRYPOINT ["swarmd"]
