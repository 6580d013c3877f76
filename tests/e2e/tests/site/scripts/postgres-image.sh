# Runs as root on an agent. It builds postgres:17 from Debian's PostgreSQL, with the paths and the start of the usual image.
# shellcheck shell=bash
set -euo pipefail
root=$(mktemp -d) programs=$(echo /usr/lib/postgresql/*/bin)
trap 'rm -r "$root"' EXIT
chmod 755 "$root"
{
    ldd "$programs"/{initdb,postgres,pg_isready} | grep -oP '\s/\K\S+'
    printf '%s\n' bin/busybox "${programs#/}"/{initdb,postgres,pg_isready} usr/share/postgresql usr/share/zoneinfo/UTC
    printf '%s\n' "${programs#/}"/../lib/{plpgsql,dict_snowball}.so | sed 's|bin/\.\./||'
} | sort -u | tar -ch -C / -T - | tar -x -C "$root"
for name in sh cat chmod; do ln -s busybox "$root/bin/$name"; done
install -d -m 1777 "$root"/{tmp,var/run/postgresql,var/lib/postgresql/data}
install -D -m 644 /dev/stdin "$root/etc/passwd" <<<$'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh'
install -D -m 644 /dev/stdin "$root/etc/group" <<<$'root:x:0:\npostgres:x:999:'
install /dev/stdin "$root/bin/start" <<'END'
#!/bin/sh -e
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    echo "$POSTGRES_PASSWORD" >/tmp/password
    initdb --username postgres --pwfile /tmp/password --no-locale --no-sync --wal-segsize 1
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
chmod 700 "$PGDATA"
exec postgres -h '*' -c shared_buffers=8MB
END
tar -c -C "$root" --sort name --mtime @0 . | docker import - postgres:17 -c 'CMD ["start"]' \
    -c "ENV PATH=/bin:$programs PGDATA=/var/lib/postgresql/data" -c 'VOLUME /var/lib/postgresql/data'
