//! A client that shows its token to each Service of the chart, and notes the status of each answer.

use crate::client::IMAGE;
use crate::cluster::{cluster, wait_for};
use crate::release::Release;

const POD: &str = "token-client";
/// A closed Service can take just over a second to refuse a connection.
const SCRIPT: &str = r#"
    for service in $SERVICES; do
        while :; do
            answer=$(timeout 3 wget -q -O /dev/null --header "X-Vault-Token: $TOKEN" \
                "http://$service:8200/v1/auth/token/lookup-self" 2>&1) && answer=accepted
            echo "$service $answer"
            sleep 0.5
        done &
    done
    wait
"#;

pub struct TokenClient<'a>(&'a Release);

impl<'a> TokenClient<'a> {
    pub fn start(release: &'a Release) -> Self {
        let client = Self(release);
        let pod = serde_json::json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": POD},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [{
                "name": "client", "image": IMAGE, "command": ["/bin/sh", "-c", SCRIPT],
                "env": [
                    {"name": "SERVICES", "value": client.services().join(" ")},
                    {"name": "TOKEN", "value": release.token},
                ],
            }]},
        });
        cluster().apply(&release.namespace, &pod.to_string());
        client
    }

    fn services(&self) -> [String; 3] {
        ["", "-active", "-standby"].map(|it| format!("{}{it}", self.0.kind.fullname))
    }

    /// Expects that it saw the outage, that each Service accepts the token, and that none refused it.
    pub fn expect_no_refusal(self) {
        let mut log = String::new();
        wait_for("each Service to accept the token", || {
            log = self.0.kubectl(&["logs", POD]);
            let accepts = |it: &String| log.contains(&format!("{it} accepted"));
            self.services().iter().all(accepts)
        });
        self.0.kubectl(&["delete", "pod", POD, "--wait=false"]);
        assert!(log.contains("Connection refused"), "{log}");
        assert!(!log.contains(" 403 "), "{log}");
    }
}
