//! Asks the members who leads. A survey has its own answer, from what it has observed.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::{Context, Readiness, Result, ask_all};
use baoctl_bao::Health;

impl Context {
    /// Returns the member that serves clients as the leader. Fails only if there is none, and a
    /// member has given an answer that will not change.
    pub async fn find_active_member(&self) -> Result<Option<String>> {
        let (members, mut none) = (self.running().await?, Ok(None));
        let answers = members.iter().map(|it| self.ask_if_active(it));
        let mut open: FuturesUnordered<_> = answers.collect();
        while let Some(answer) = open.next().await {
            match answer {
                Ok(Some(_)) => return answer,
                _ => none = none.and(answer),
            }
        }
        none
    }

    /// Waits up to a minute until a member is active, and returns it.
    pub async fn await_active_member(&self) -> Result<String> {
        let observe = async || {
            let members = self.running().await?;
            let answers = ask_all(members.iter().map(|it| self.ask_if_active(it)).collect()).await;
            match answers.into_iter().flatten().find_map(Result::transpose) {
                Some(leader) => leader.map(Readiness::Ready),
                None => Ok(Readiness::NotYet("none is active".to_owned())),
            }
        };
        let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(50));
        self.wait_for("the cluster to elect a leader", limit, pause, observe)
            .await
    }

    /// Returns the member that says it leads, also while a change of the seal fails its health.
    pub async fn find_leader(&self) -> Option<String> {
        for member in self.platform.members() {
            if let Ok(Some(_)) = self.platform.instance(&member).await
                && let Ok(node) = self.node(&member)
                && node.leader().await.is_ok_and(|it| it.is_self)
            {
                return Some(member);
            }
        }
        None
    }

    /// Returns the member that leads, or else the first one. It does not wait.
    pub async fn find_leader_or_first(&self) -> Result<String> {
        self.find_leader().await.map_or_else(|| self.first(), Ok)
    }

    async fn ask_if_active(&self, member: &str) -> Result<Option<String>> {
        match self.node(member)?.health().await {
            Ok(Health::Active) => Ok(Some(member.to_owned())),
            Err(error) if !error.is_transient() => Err(error.into()),
            Ok(_) | Err(_) => Ok(None),
        }
    }
}
