FROM debian:13
RUN apt-get update \
 && apt-get install --yes --no-install-recommends busybox ca-certificates curl postgresql-client-17 \
 && rm -rf /var/lib/apt/lists/*
COPY . /app
ENV PATH=/usr/lib/postgresql/17/bin:$PATH
USER nobody
CMD ["/app/serve"]
