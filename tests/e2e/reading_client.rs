//! A client that writes a new secret and reads it at once, each time on new connections.

use serde_json::json;

use crate::client::IMAGE;
use crate::cluster::{cluster, wait_for};
use crate::release::Release;

/// Prints a line for each attempt: its number, the uptime after the write, and both statuses.
///
/// Status 0 is no answer. Attempts overlap, so that a connection that hangs adds nothing to a gap.
const SCRIPT: &str = r#"
    call() {
        if answer=$(timeout 5 wget -q -O - --header "X-Vault-Token: $TOKEN" "$@" \
            "http://$SERVICE:8200/v1/secret/$SERVICE/$i" 2>&1)
        then status=200
        else case $answer in *HTTP/1.1*) status=${answer##*HTTP/1.1 }; status=${status%% *} ;; *) status=0 ;; esac
        fi
    }
    i=0
    while sleep 0.5; do
        i=$((i + 1))
        (
            call --post-data "{\"n\":\"$i\"}"
            written=$status
            read -r up _ < /proc/uptime
            [ "$written" != 200 ] || call
            echo "$i $up $written $status"
        ) &
    done
"#;

pub struct ReadingClient<'a> {
    release: &'a Release,
    pub service: &'static str,
    /// The uptime of the last write that a gap was reported for.
    judged: f64,
}

#[derive(Debug)]
struct Attempt {
    number: u64,
    at: f64,
    written: u16,
    read: u16,
}

impl<'a> ReadingClient<'a> {
    /// Starts it, also for a Service that does not exist yet.
    pub fn start(release: &'a Release, service: &'static str) -> Self {
        let variables = json!([{"name": "SERVICE", "value": service}, {"name": "TOKEN", "value": release.token},
            {"name": "BAO_ADDR", "value": format!("http://{service}.{}.svc:8200", release.namespace)}]);
        let container = json!({"name": "client", "image": IMAGE, "command": ["/bin/sh", "-c", SCRIPT], "env": variables});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": format!("client-{service}")},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}});
        cluster().apply(&release.namespace, &pod.to_string());
        let client = Self {
            release,
            service,
            judged: 0.0,
        };
        wait_for("the client's first attempt", || {
            !client.list_attempts().is_empty()
        });
        client
    }

    fn list_attempts(&self) -> Vec<Attempt> {
        let pod = format!("client-{}", self.service);
        let log = cluster().try_kubectl(&["-n", &self.release.namespace, "logs", &pod]);
        let parse = |line: &str| {
            let mut words = line.split(' ');
            Some(Attempt {
                number: words.next()?.parse().ok()?,
                at: words.next()?.parse().ok()?,
                written: words.next()?.parse().ok()?,
                read: words.next()?.parse().ok()?,
            })
        };
        log.unwrap_or_default().lines().filter_map(parse).collect()
    }

    fn list_writes(&self) -> Vec<Attempt> {
        let mut all = self.list_attempts();
        all.retain(|it| it.written == 200);
        all.sort_by(|one, other| one.at.total_cmp(&other.at));
        all
    }

    /// Expects that it writes now, and got no stale read and no 403.
    ///
    /// Returns the longest time without a write since the last call, in seconds.
    #[track_caller]
    pub fn expect_served(&mut self) -> f64 {
        let count = self.list_writes().len();
        wait_for(&format!("writes through {}", self.service), || {
            self.list_writes().len() > count + 1
        });
        let mut wrong = self.list_attempts();
        wrong.retain(|it| [403, 404].contains(&it.read));
        assert!(wrong.is_empty(), "{}: {wrong:?}", self.service);
        let times = self.list_writes().into_iter().map(|it| it.at);
        let times: Vec<f64> = times.filter(|it| *it >= self.judged).collect();
        self.judged = times[times.len() - 1];
        times.windows(2).map(|it| it[1] - it[0]).fold(0.0, f64::max)
    }

    /// Ends it, and expects each acknowledged write on the server.
    pub fn end(&self) {
        let (writes, service) = (self.list_writes(), self.service);
        self.release
            .kubectl(&["delete", "pod", &format!("client-{service}")]);
        let api = self.release.api(&self.release.member(0));
        for Attempt { number, .. } in &writes {
            let (code, answer) = api.get(&format!("secret/{service}/{number}"));
            assert_eq!(
                (code, &answer["data"]["n"]),
                (200, &json!(number.to_string()))
            );
        }
        let read = writes.iter().filter(|it| it.read == 200).count();
        assert!(read > writes.len() / 2, "{service}: {read} reads");
        println!(
            "    {service}: {} writes, all there; {read} read back at once",
            writes.len()
        );
    }
}
