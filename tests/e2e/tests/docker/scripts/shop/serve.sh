set -e
mkdir -p /www
echo "$GREETING" >/www/index.html
wget -q -O /www/starts http://db:5432/starts
trap 'exit 0' TERM
httpd -f -p 80 -h /www &
echo web is up
wait
