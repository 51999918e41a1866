# shellcheck shell=bash
# Runs as root in the container of .ci/service.
set -euo pipefail
ip addr add 10.0.0.1/32 dev lo
export HOME=/root

said() { # said WANT COMMAND...: the command prints WANT
  local want=$1 got
  shift
  got=$("$@") || { echo "FAILED: $*: $got"; journalctl -u grove --no-pager | tail -n 40; exit 1; }
  [ "$got" = "$want" ] || { echo "FAILED: $* printed: $got"; exit 1; }
  echo "ok $*: $got"
}
ready() {
  for _ in $(seq 100); do
    ! grove ready >/dev/null 2>&1 || return 0
    sleep 0.2
  done
  echo 'FAILED: the service does not get ready'
  journalctl -u grove --no-pager | tail -n 40
  exit 1
}
reloads() { # a reload fails with a bad setting, and the server keeps running
  echo 'no_such_key: 1' >>/etc/grove/koanf.yaml
  if systemctl reload grove; then echo 'FAILED: a bad setting was reloaded'; exit 1; fi
  sed -i '$d' /etc/grove/koanf.yaml
  said '' systemctl reload grove
}

mkdir /run/keys
cd /run/keys
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=authority -keyout ca.key -out ca.pem
openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=grove -addext subjectAltName=IP:10.0.0.1 -keyout key.pem -out csr.pem
openssl x509 -req -in csr.pem -CA ca.pem -CAkey ca.key -copy_extensions copy -days 2 -out certificate.pem

dpkg -i /run/in/grove.deb
[ "$(systemctl is-active grove)" = inactive ]
install -m 640 -g grove key.pem certificate.pem /etc/grove/
cat >/etc/grove/koanf.yaml <<'YAML'
listen: {zookeeper: off, zookeeper_tls: "10.0.0.1:2281"}
tls: {certificate: /etc/grove/certificate.pem, key: /etc/grove/key.pem}
auth: {super: ["digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4="]}
log: {audit: /var/log/grove/audit.log}
YAML
systemctl start grove
ready
said /greeting grove --server 10.0.0.1:2281 --tls-ca ca.pem create /greeting 'Hello from a package'
dpkg -i /run/in/grove.deb # as an upgrade does
said active systemctl is-active grove
systemctl restart grove
ready
said 'Hello from a package' grove --server 10.0.0.1:2281 --tls-ca ca.pem get /greeting
said 1 grep -c /greeting /var/log/grove/audit.log
reloads
said 'complete -o default -F __start_grove grove' bash -c '. /usr/share/bash-completion/completions/grove && complete -p grove'

# The backup service deletes an old backup only after a good one, and no file of another name.
touch -d '20 days ago' /var/backups/grove/{2020-01-01T030000,keep}.grove
if systemctl start grove-backup; then echo 'FAILED: a backup without a login has succeeded'; exit 1; fi
[ -e /var/backups/grove/2020-01-01T030000.grove ] || { echo 'FAILED: a failed backup has deleted an old one'; exit 1; }
echo super:secret >/etc/grove/backup.login
install -m 644 ca.pem /etc/grove/
echo 'FLAGS=--auth @/etc/grove/backup.login --server 10.0.0.1:2281 --tls-ca /etc/grove/ca.pem' >/etc/grove/backup.env
systemctl start grove-backup || { journalctl -u grove-backup --no-pager | tail -n 20; exit 1; }
said /var/backups/grove/keep.grove find /var/backups/grove -type f -mtime +1
grove backup verify /var/backups/grove/2*.grove
systemctl enable --now grove-backup.timer

# A watcher writes a subtree into /etc and runs its command, also after a restart of the server.
cat >/etc/grove/watch-shop.env <<'ENV'
GROVE_SERVER=10.0.0.1:2281
GROVE_TLS_CA=/etc/grove/ca.pem
ARGS=/shop --into /etc/shop -- cp /etc/shop/banner /run/reloaded
ENV
systemctl enable --now grove-watch@shop
for banner in first second; do
  systemctl restart grove
  ready
  grove --server 10.0.0.1:2281 --tls-ca ca.pem put /shop/banner $banner
  said $banner timeout 30 sh -c "until grep -s $banner /run/reloaded; do sleep 0.2; done"
done

cp /etc/grove/koanf.yaml /run/koanf.yaml
dpkg -P grove
said not-found systemctl show --value -p LoadState grove
said inactive systemctl show --value -p ActiveState grove-backup.timer
said inactive systemctl show --value -p ActiveState grove-watch@shop
ls /var/log/grove/audit.log /var/backups/grove/2*.grove
[ -d /var/lib/grove/wal ] || { echo 'FAILED: the data went with the package'; exit 1; }

# The .rpm package continues with the data. This system's rpm knows nothing of Debian's packages, hence --nodeps.
rpm --install --nodeps /run/in/grove.rpm
[ "$(stat -c '%U %a' /var/lib/grove)" = 'grove 700' ]
cp /run/koanf.yaml /etc/grove/koanf.yaml
systemctl start grove
ready
said 'Hello from a package' grove --server 10.0.0.1:2281 --tls-ca ca.pem get /greeting
rpm --erase grove
[ "$(systemctl is-active grove)" = inactive ]
[ -d /var/lib/grove/wal ] || { echo 'FAILED: the data went with the .rpm package'; exit 1; }

# The unit of examples/systemd, with a key that only root can read.
rm -r /var/lib/grove /var/log/grove
dpkg-deb --fsys-tarfile /run/in/grove.deb | tar -xO ./usr/bin/grove >/usr/local/bin/grove
chmod 755 /usr/local/bin/grove
hash -r
mkdir -p /etc/grove /etc/systemd/system/grove.service.d
rm -f /etc/grove/key.pem
install -m 644 certificate.pem /etc/grove/
install -m 600 key.pem /etc/grove/
cat >/etc/grove/koanf.yaml <<'YAML'
listen: {zookeeper: off, zookeeper_tls: "10.0.0.1:2281"}
tls: {certificate: /etc/grove/certificate.pem, key: /run/credentials/grove.service/key.pem}
log: {audit: /var/log/grove/audit.log}
YAML
install -m 644 /run/in/grove.service /etc/systemd/system/
printf '[Service]\nLoadCredential=key.pem:/etc/grove/key.pem\n' >/etc/systemd/system/grove.service.d/key.conf
systemctl daemon-reload
systemctl start grove
ready
said /greeting grove --server 10.0.0.1:2281 --tls-ca ca.pem create /greeting 'Hello from a service'
reloads
systemctl stop grove # it writes the rest of the audit log
said 1 grep -c /greeting /var/log/grove/audit.log
echo 'the service works'
