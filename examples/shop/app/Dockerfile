# The image of PostgreSQL has psql, and BusyBox has a web server.
FROM postgres:17
COPY --from=busybox:musl /bin/busybox /usr/local/bin/busybox
COPY --chown=postgres . /app
USER postgres
ENTRYPOINT []
STOPSIGNAL SIGTERM
CMD ["/app/serve"]
