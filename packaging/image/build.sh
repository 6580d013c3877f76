#!/usr/bin/env bash
# Builds the image proffer:VERSION from a directory with bin/ and share/, and saves it: build.sh PREFIX VERSION OUTPUT
# The image gets this machine's glibc and CA certificates. The engine's list of images stays as it was.
set -euo pipefail
proffer=$1/bin/proffer documents=$1/share/doc/proffer tag=proffer:$2 output=$3
context=$(mktemp -d)
previous=$(docker images --quiet "$tag")

clean_up() {
    rm -rf "$context"
    if [ "$(docker images --quiet "$tag")" != "$previous" ]; then
        docker rmi "$tag" >/dev/null
        [ -z "$previous" ] || docker tag "$previous" "$tag"
    fi
}
trap clean_up EXIT

root=$context/root
install -D "$proffer" "$root/usr/bin/proffer"
# Since version 2.34, glibc looks up users and host names without further libraries.
for library in $(ldd "$proffer" | grep -o '/[^ ]* (' | cut -d ' ' -f 1); do
    install -D "$library" "$root$library"
done
for file in /etc/ssl/certs/ca-certificates.crt /usr/share/doc/libc6/copyright; do
    install -D -m 644 "$file" "$root$file"
done
install -D -m 644 -t "$root/usr/share/doc/proffer" "$documents"/{LICENSE,third-party-licenses.txt}
install -d -m 1777 "$root/tmp"
echo 'proffer:x:65532:65532::/var/lib/proffer:/nonexistent' >"$root/etc/passwd"
echo 'proffer:x:65532:' >"$root/etc/group"
printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' >"$root/etc/nsswitch.conf"
mkdir "$context/data"

cp "$(dirname "$0")/Dockerfile" "$context"
docker build --quiet --force-rm --tag "$tag" "$context" >/dev/null
docker save "$tag" | gzip -n -"${PROFFER_COMPRESSION:-6}" >"$output"
