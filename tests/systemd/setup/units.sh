# The packaged units of master and agent, and the manual's units for an agent that is not root.
repository=$here/../..
install -D -m 644 -t lib/systemd/system "$repository"/packaging/systemd/proffer-{master,agent}.service
install -D -m 644 -t lib/systemd/system/proffer-master.service.d "$repository/packaging/systemd/10-hardening.conf"
install -D -m 644 -t etc/proffer "$repository"/packaging/config/{master,agent}.toml
mkdir -p usr/bin var/tmp var/lib/proffer manual
ln -s /bin/proffer usr/bin/proffer
echo 'proffer:x:999:999::/var/lib/proffer:/bin/sh' >>etc/passwd
echo 'proffer:x:999:' >>etc/group
# Units need these targets, which have nothing to do here.
for target in sysinit basic; do printf '[Unit]\nDefaultDependencies=no\n' >"etc/systemd/system/$target.target"; done
page=$repository/docs/reference/operate/agents.md
for file in proffer-tasks.service user.conf; do
    sed -n "\|^# /etc/systemd/system/.*$file|,/^\`\`\`/p" "$page" | sed '$d' >"manual/$file"
done
