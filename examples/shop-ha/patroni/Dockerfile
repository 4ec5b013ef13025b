FROM debian:13
RUN apt-get update \
 && apt-get install --yes --no-install-recommends patroni python3-etcd postgresql-17 curl \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/17
# With a fixed user id, every later build can read the volumes.
RUN usermod --uid 999 postgres && install -d -o postgres -g postgres /var/lib/postgresql/data /run/postgresql
COPY patroni.yml /etc/patroni.yml
COPY entrypoint /usr/local/bin/
ENV PATH=/usr/lib/postgresql/17/bin:$PATH \
    PATRONICTL_CONFIG_FILE=/etc/patroni.yml
USER postgres
ENTRYPOINT ["entrypoint"]
CMD ["patroni", "/etc/patroni.yml"]
