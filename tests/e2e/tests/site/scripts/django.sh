# A Django shop with PostgreSQL and a Celery worker goes through good and bad releases, maintenance and rollbacks, while
# a client places orders. Only maintenance may fail a request, and no confirmed row or job may be lost.
# The test has put the packages of shop/requirements.txt into ~/packages.
# shellcheck shell=bash disable=SC2016
source "$(dirname "$0")/prelude.sh"

packages=$(echo ~/packages/python3*/site-packages)
shared='secrets: {password: {source: "secret:/shop/db-password"}, key: {source: "secret:/shop/key"}}\n'
shared+='env: {PGHOST: db.vip.proffer, PGUSER: shop, PGPASSWORD: {secret: password}, SECRET_KEY: {secret: key},'
shared+=" DJANGO_SETTINGS_MODULE: shop.settings, PYTHONPATH: $packages}"

step() { echo "--- after $SECONDS s: $1"; }
ask() { curl -fsS -m 30 -H 'Host: shop.test' "http://10.0.0.5/$1" "${@:2}"; }
sql() { proffer run --env PGPASSWORD=password -- psql -XAtq -h db.vip.proffer -U shop postgres -c "$1"; }
change() { proffer "$@" --timeout 150s 2>&1 | tee said; }
fails() { if "$@"; then false; else [ $? = 1 ] && ! grep 'timed out' said; fi; }
scale() { change app scale "/shop/$1" "$2"; }
migrations() { is "$1" <migrate.starts; }

# Prints the ids of the deployments that Marathon's clients see.
deployments() {
    curl -fsS -m 30 --cacert ca.pem -u ":$(cat ~/token)" https://10.0.0.5:8080/v2/deployments |
        python3 -c 'import json, sys; [print(one["id"]) for one in json.load(sys.stdin)]'
}

# write RELEASE FROM [OPTIONS]: copies a release. With options, it adds such a field, and Django writes its migration.
write() {
    cp -R "$2" "$1"
    [ $# = 2 ] || echo "    added_in_$1 = models.IntegerField($3)" >>"$1/shop/models.py"
    (cd "$1" && SECRET_KEY=none PYTHONPATH=$packages python3 -W ignore -m django makemigrations shop --settings shop.settings)
}

break_web() { echo 'import forgotten_dependency' >>"$1/shop/wsgi.py"; }

# apply MIGRATION WEB WORKER [WEB-INSTANCES WORKER-INSTANCES]: deploys these releases with one file.
apply() {
    sed "s|@DIRECTORY@|$PWD|; s|@SHARED@|$shared|; s/@MIGRATE@/$1/g; s/@WEB@/$2/g; s/@WORKER@/$3/g
        s/@WEBS@/${4:-2}/; s/@WORKERS@/${5:-1}/" "$scripts/shop/shop.yaml" >shop.yaml
    change apply -f shop.yaml
}

# Waits until the shop confirms another job, and prints its number.
next_job() { eventually "sed -n $(($(wc -l <./jobs) + 1))p jobs | grep ."; }

# serves WEB KEY WORKER: fails unless all web instances have this release and key, and this worker completes a new job.
serves() {
    local job
    for _ in {1..8}; do ask '' | is "$1 $2"; done
    job=$(next_job)
    eventually "ask jobs/$job/worker | grep -q ^v"
    ask "jobs/$job/worker" | is "$3"
    is '' <failures
}

# Notes the numbers that the shop confirms. Each fifth order has a job.
client() {
    local number=0 kind
    until [ -e closed ]; do
        kind=rows
        ((++number % 5)) || kind="jobs"
        if ask $kind/$number -X POST >/dev/null 2>error; then
            echo $number >>$kind
        elif [ ! -e maintenance ]; then
            echo "$(date +%T) $kind/$number: $(<error)" >>failures
        fi
        sleep 0.2
    done
}

# The worker stops first, so that jobs wait in the queue during the maintenance.
begin_maintenance() {
    scale worker 0
    next_job >/dev/null
    touch maintenance
    scale web 0
    if ask ''; then false; fi
}

end_maintenance() {
    scale web 2
    scale worker 1
    next_job >/dev/null
    rm maintenance
}

step 'the first release'
# Otherwise each start could compile the packages again.
python3 -m compileall -q "$packages"
proffer ca show >ca.pem
mkdir source
cp -R "$scripts/shop" source
write v1 source
echo password | proffer secret set /shop/db-password
echo first | proffer secret set /shop/key
apply v1 v1 v1
eventually 'ask ""'
touch rows jobs failures
client &
trap 'touch closed' EXIT
serves v1 first v1

step 'a good release with a migration'
write v2 v1 null=True
apply v2 v2 v2
migrations 'v1 v2'
serves v2 first v2

step 'a web release that crashes'
write v3 v2
break_web v3
fails apply v2 v3 v2
grep 'crash loop' said
serves v2 first v2

step 'a new secret repeats the migration, and leaves out the failed release'
echo second | change secret set /shop/key
grep '/shop/web gets the secret /shop/key with its working definition' said
migrations 'v1 v2 v2'
serves v2 second v2
deployments | is ''

step 'a migration that the existing rows fail'
write v4 v2 'default=0, unique=True'
fails apply v4 v4 v4
grep 'the run-once app /shop/migrate has failed' said
proffer logs --stderr /shop/migrate | grep 'could not create unique index'
migrations 'v1 v2 v2 v4'
serves v2 second v2
deployments | wc -l | is 1

step 'maintenance returns to the working release'
begin_maintenance
end_maintenance
migrations 'v1 v2 v2 v4'
serves v2 second v2

step 'a release during maintenance runs its migration'
begin_maintenance
write v5 v2 null=True
apply v5 v5 v5 0 0
migrations 'v1 v2 v2 v4 v5'
end_maintenance
serves v5 second v5

step 'app rollback'
change app rollback /shop/web
serves v2 second v5
migrations 'v1 v2 v2 v4 v5'

step 'deployment rollback, after a good migration for a web release that crashes'
write v6 v5 null=True
break_web v6
fails apply v6 v6 v6
grep 'crash loop' said
change deployment rollback "$(deployments)"
serves v2 second v5
migrations 'v1 v2 v2 v4 v5 v6'

step 'group rollback, after a good release'
write v7 v6 null=True
cp source/shop/wsgi.py v7/shop
apply v7 v7 v7
serves v7 second v7
change group rollback /shop
serves v2 second v5
migrations 'v1 v2 v2 v4 v5 v6 v7'

step 'nothing is lost'
touch closed
wait $!
sql 'SELECT number FROM shop_order' | sort >stored
sort rows jobs | comm -23 - stored | is ''
eventually "sql 'SELECT number FROM shop_order WHERE shipped_by IS NOT NULL' | sort | comm -13 - <(sort jobs) | is ''"
sql 'SELECT count(*) FROM django_migrations' | is 5
is '' <failures
is db <db.starts
sort -u web.starts | is 'v1 first v2 first v2 second v3 first v5 second v6 second v7 second'
deployments | is ''
step "$(cat rows jobs | wc -l) rows and $(wc -l <./jobs) jobs"
