# Installs OpenBao as its Linux packages do, with /usr/bin/bao in place: a user, a certificate without
# a host name, a unit. The configuration has two files, and a script unseals the server.
set -eu
useradd --system --home-dir /opt/openbao --shell /usr/sbin/nologin openbao
mkdir -p /etc/openbao /opt/openbao/data /opt/openbao/tls
openssl req -x509 -newkey rsa:2048 -nodes -sha256 -days 30 -subj "/O=OpenBao/CN=OpenBao" \
    -keyout /opt/openbao/tls/tls.key -out /opt/openbao/tls/tls.crt 2>/dev/null

cat >/etc/openbao/listener.hcl <<'END'
listener "tcp" {
  address       = "0.0.0.0:8200"
  tls_cert_file = "/opt/openbao/tls/tls.crt"
  tls_key_file  = "/opt/openbao/tls/tls.key"
}
END
cat >/etc/openbao/openbao.hcl <<'END'
# Ask Kim before you change this file.
ui = true

storage "file" { # one file per entry
  path = "/opt/openbao/data"
}

audit "file" "to-disk" { options = { file_path = "/opt/openbao/audit.log" } }
# The end.
END
touch /etc/openbao/openbao.env
chown -R openbao:openbao /etc/openbao /opt/openbao
chmod 640 /etc/openbao/openbao.hcl
chmod 700 /opt/openbao/data /opt/openbao/tls

cat >/usr/local/bin/unseal-openbao <<'END'
#!/bin/sh
# Unseals the server if there is a key, as some installers do.
[ -n "${BAO_UNSEAL_KEY:-}" ] || exit 0
exec bao operator unseal -address=https://127.0.0.1:8200 -tls-skip-verify "$BAO_UNSEAL_KEY" >/dev/null
END
chmod 755 /usr/local/bin/unseal-openbao
cat >/etc/systemd/system/openbao.service <<'END'
[Unit]
Description=OpenBao
ConditionFileNotEmpty=/etc/openbao/openbao.hcl
StartLimitIntervalSec=60
StartLimitBurst=3

[Service]
Type=notify
EnvironmentFile=/etc/openbao/openbao.env
User=openbao
Group=openbao
ProtectSystem=full
ProtectHome=read-only
PrivateTmp=yes
NoNewPrivileges=yes
ExecStart=/usr/bin/bao server -config=/etc/openbao
ExecStartPost=/usr/local/bin/unseal-openbao
KillMode=process
KillSignal=SIGINT
Restart=on-failure
RestartSec=5
TimeoutStopSec=30

[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable --quiet --now openbao

# The tests set it for a server without data.
[ -z "${EMPTY:-}" ] || exit 0

export BAO_SKIP_VERIFY=true
bao operator init -key-shares=1 -key-threshold=1 -format=json >/root/keys.json
field() { tr -d ' \n' </root/keys.json | sed "s/.*\"$1\":\[*\"\([^\"]*\)\".*/\1/"; }
echo "BAO_UNSEAL_KEY=$(field unseal_keys_b64)" >/etc/openbao/openbao.env
BAO_TOKEN=$(field root_token)
export BAO_TOKEN
systemctl restart openbao
bao secrets enable -path=secret -version=2 kv >/dev/null
for number in 1 2 3 4 5 6 7 8; do
    # The new engine refuses secrets for a moment.
    until bao kv put -mount=secret "app-$number" "password=value-$number" >/dev/null; do sleep 0.2; done
done
