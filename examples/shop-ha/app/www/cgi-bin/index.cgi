#!/bin/sh
statements() {
  [ "$REQUEST_METHOD" != POST ] || echo "INSERT INTO orders (item) VALUES (:'item');"
  echo 'SELECT item FROM orders ORDER BY id;'
}

item=$(head -c "${CONTENT_LENGTH:-0}")
if rows=$(statements | psql "$DATABASE_URL" --quiet --no-align --tuples-only --set ON_ERROR_STOP=1 --set item="$item"); then
  printf 'Content-Type: text/plain; charset=utf-8\r\n\r\nshop 1\n%s\n' "$rows"
else
  printf 'Status: 503 Service Unavailable\r\n\r\n'
fi
