# The packaged units of a control machine and an agent, with Debian's ZooKeeper and HAProxy.
need zookeeper:/usr/share/java/zookeeper.jar haproxy:/usr/sbin/haproxy procps:/usr/bin/pgrep
repository=$here/../..
install -D -m 644 -t lib/systemd/system "$repository"/packaging/systemd/proffer-{control,agent}.service
install -D -m 644 -t lib/systemd/system/proffer-control.service.d "$repository/packaging/systemd/10-hardening.conf"
install -D -m 644 -t etc/proffer "$repository"/packaging/config/*.toml
mkdir -p usr/bin var/tmp var/lib/proffer root
ln -s /bin/proffer usr/bin/proffer
printf '%s\n' 'proffer:x:999:999::/var/lib/proffer:/bin/sh' 'nobody:x:65534:65534::/:/bin/sh' >>etc/passwd
printf '%s\n' 'proffer:x:999:' 'nogroup:x:65534:' >>etc/group
echo 'nameserver 127.0.0.53' >etc/resolv.conf
echo '127.0.0.1 localhost' >etc/hosts
# Units need these targets, which have nothing to do here.
for target in sysinit basic; do printf '[Unit]\nDefaultDependencies=no\n' >"etc/systemd/system/$target.target"; done

java=$(realpath /usr/bin/java)
# Some links in a Java without its sources lead nowhere.
mapfile -t files < <(find -L "${java%/bin/java}"/{bin/java,conf,lib} -type f)
add_files "${files[@]}"
add_libraries_of "$java" "${java%/bin/java}"/lib/{server/libjvm,libzip,libnet,libnio}.so
ln -s "$java" usr/bin/java
mapfile -t files < <(find -L /usr/share/java -type f -regex '.*[a-z]\.jar' -size -5M)
add_files "${files[@]}" /usr/share/java/log4j-1.2.jar
add_programs /usr/sbin/haproxy /usr/bin/pgrep
