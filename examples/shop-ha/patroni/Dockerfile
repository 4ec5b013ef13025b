# A new base image replaces all members, and debian:13 gets one every few weeks. So this tag has a date.
FROM debian:trixie-20260803
# Each deployment with --no-cache gets the security updates since that date.
RUN apt-get update \
 && apt-get upgrade --yes \
 && apt-get install --yes --no-install-recommends patroni python3-etcd postgresql-17 locales curl \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/17
# The locale that patroni.yml names.
RUN localedef --inputfile en_US --charmap UTF-8 en_US.utf8
# With a fixed user id, every later build can read the volumes.
RUN usermod --uid 999 postgres && install -d -o postgres -g postgres /var/lib/postgresql/data /run/postgresql
COPY patroni.yml /etc/patroni.yml
COPY entrypoint /usr/local/bin/
ENV PATH=/usr/lib/postgresql/17/bin:$PATH \
    PATRONICTL_CONFIG_FILE=/etc/patroni.yml
USER postgres
ENTRYPOINT ["entrypoint"]
CMD ["patroni", "/etc/patroni.yml"]
