//! A client in its own pod that constantly writes and reads through the Service.

use std::collections::BTreeMap;

use crate::cluster::{cluster, wait_for};
use crate::release::Release;

pub const IMAGE: &str = "quay.io/openbao/openbao:2.6.2";

pub struct Client<'a> {
    release: &'a Release,
}

impl<'a> Client<'a> {
    pub fn start(release: &'a Release) -> Self {
        Self::start_at(release, release.kind.fullname)
    }

    pub fn start_at(release: &'a Release, service: &str) -> Self {
        Self::start_with(release, service, "wait")
    }

    /// Its attempts overlap. Otherwise connections that hang round each gap up, by as much as 2 s.
    pub fn start_for_timing(release: &'a Release) -> Self {
        Self::start_with(release, release.kind.fullname, ":")
    }

    /// `between` is the shell's command between two attempts.
    fn start_with(release: &'a Release, service: &str, between: &str) -> Self {
        // A limit of its own, as busybox's own option for it crashes. A line for each write that was acknowledged and read back: its number and the machine's uptime.
        let script = r#"
            i=0
            while :; do
                i=$((i + 1))
                url="http://$SERVICE:8200/v1/secret/client/$i"
                {
                    if timeout 1 wget -q -O /dev/null --header "X-Vault-Token: $TOKEN" --post-data "{\"n\":\"$i\"}" "$url" 2>/dev/null
                    then
                        read -r up _ < /proc/uptime
                        echo "$i $up"
                    elif [ $? = 1 ]
                    then
                        echo "failed $i"
                    fi
                    timeout 1 wget -q -O /dev/null --header "X-Vault-Token: $TOKEN" "$url" 2>/dev/null
                } &
                $BETWEEN
                sleep 0.1
            done
        "#;
        let pod = serde_json::json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [{
                "name": "client", "image": IMAGE, "command": ["/bin/sh", "-c", script],
                "env": [
                    {"name": "SERVICE", "value": service},
                    {"name": "BETWEEN", "value": between},
                    {"name": "TOKEN", "value": release.token},
                ],
            }]},
        });
        cluster().apply(&release.namespace, &pod.to_string());
        let client = Self { release };
        wait_for("the client's first writes", || {
            client.acknowledged().len() > 3
        });
        client
    }

    /// Returns the machine's uptime at each acknowledged write, by its number.
    fn acknowledged(&self) -> BTreeMap<u64, f64> {
        let log = cluster().try_kubectl(&["-n", &self.release.namespace, "logs", "client"]);
        log.unwrap_or_default()
            .lines()
            .filter_map(|line| {
                let (number, up) = line.split_once(' ')?;
                Some((number.parse().ok()?, up.parse().ok()?))
            })
            .collect()
    }

    /// Expects that no write has failed. On a busy machine one may have taken too long.
    pub fn end_without_errors(self) -> f64 {
        let log = self.release.kubectl(&["logs", "client"]);
        assert!(!log.contains("failed"), "{log}");
        self.end()
    }

    /// Waits until the client writes again, and ends it. Returns its acknowledged writes.
    fn stop(&self) -> BTreeMap<u64, f64> {
        let before = self.acknowledged().len();
        wait_for("the client to write again", || {
            self.acknowledged().len() > before + 3
        });
        let acknowledged = self.acknowledged();
        self.release.kubectl(&["delete", "pod", "client"]);
        acknowledged
    }

    /// Returns the longest time without an acknowledged write, in seconds. A rollback may lose some.
    pub fn end_after_rollback(self) -> f64 {
        longest_gap(&self.stop())
    }

    /// Expects that no acknowledged write is lost. Returns the longest time without one, in
    /// seconds.
    pub fn end(self) -> f64 {
        let acknowledged = self.stop();
        let leads = |member: &String| self.release.health_status(member) == Some(200);
        let mut leader = None;
        wait_for("a leader", || {
            leader = self.release.members().into_iter().find(leads);
            leader.is_some()
        });
        let leader = self.release.api(&leader.unwrap());
        for number in acknowledged.keys() {
            let (code, answer) = leader.get(&format!("secret/client/{number}"));
            assert_eq!(
                (code, &answer["data"]["n"]),
                (200, &number.to_string().into())
            );
        }
        let gap = longest_gap(&acknowledged);
        println!(
            "    {} acknowledged writes, all there; the longest time without one {gap:.1} s",
            acknowledged.len()
        );
        gap
    }
}

fn longest_gap(acknowledged: &BTreeMap<u64, f64>) -> f64 {
    let mut times: Vec<f64> = acknowledged.values().copied().collect();
    times.sort_by(f64::total_cmp);
    let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
    gaps.fold(0.0, f64::max)
}
