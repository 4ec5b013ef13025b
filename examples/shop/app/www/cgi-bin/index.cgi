#!/bin/sh
orders() {
  if [ "$REQUEST_METHOD" = POST ]; then
    item=$(head -c "$CONTENT_LENGTH")
    echo "INSERT INTO orders (item) VALUES (:'item')" |
      psql --quiet --set ON_ERROR_STOP=1 --set item="$item" || return
  fi
  psql --no-align --tuples-only --command 'SELECT item FROM orders ORDER BY id'
}

if rows=$(orders); then
  printf 'Content-Type: text/plain; charset=utf-8\r\n\r\nshop 1\n%s\n' "$rows"
else
  printf 'Status: 503 Service Unavailable\r\n\r\n'
fi
