# Serves its version until it is told to end, and writes down when. It is healthy once it has written that it is up, and as
# long as the file `healthy` is there.
write() {
    read -r now rest < /proc/uptime
    echo "$1 $MESOS_TASK_ID $VERSION $now" >> "$SITE/evidence"
}
www=$SITE/$MESOS_TASK_ID
write start
busybox mkdir -p "$www"
echo "$VERSION" > "$www/index.html"
# In a session of its own, so that it serves until its end is written down.
busybox setsid busybox httpd -f -p "$PORT0" -h "$www" &
server=$!
trap 'write down; kill "$server"; exit' TERM
until busybox wget -Y off -q -O /dev/null "http://127.0.0.1:$PORT0/"; do busybox sleep 0.05; done
write up
echo > "$www/healthy"
wait "$server"
