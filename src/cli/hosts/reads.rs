//! Gives all machines of a cluster the same reads.

use super::status::{Next, Status};
use super::{Hosts, join_command};
use crate::attach::can_ask;
use crate::cli::reads::offer_reads;
use crate::platform::standbys::CONSISTENT_READS;
use crate::session::{Exit, Result};

impl Hosts<'_> {
    /// Offers `--consistent-reads` once for all machines. Refuses it if the first can no longer get it.
    pub(super) async fn choose_reads(&mut self) -> Result<()> {
        let first = self.status(&self.machines[0])?;
        let has = |names: &[&str]| !self.flags.list_named(names).is_empty();
        if has(&[CONSISTENT_READS]) {
            if first.next() == Next::Nothing && first.consistent_reads != Some(true) {
                let name = &self.machines[0].0;
                let why = format!(
                    "{name} is on Raft already: set `disable_standby_reads` there first, and restart its server"
                );
                return Exit::Preflight.refuse(why, "baoctl docs consistent-reads");
            }
            return Ok(());
        }
        let is_open = first.next() == Next::Start && self.machines.len() > 1;
        let may_ask = is_open && can_ask() && !has(&["yes", "json", "dry-run"]);
        if may_ask && first.consistent_reads != Some(true) && offer_reads().await? {
            self.flags.add(CONSISTENT_READS);
        }
        Ok(())
    }

    /// Returns the command that lets a server join the first one, with the same reads.
    pub(super) fn plan_join(&self, first: &Status) -> Result<Vec<String>> {
        let mut words = join_command(first, &self.machines[0])?;
        if first.consistent_reads != Some(true) {
            return Ok(words);
        }
        // Only the leader gives the snapshot that a new member is compared with.
        for machine in self.machines[1..].iter().filter(|_| !first.leads()) {
            let status = self.status(machine)?;
            if status.leads() && status.cluster_id() == first.cluster_id() {
                words = join_command(&status, machine)?;
            }
        }
        if self.flags.list_named(&[CONSISTENT_READS]).is_empty() {
            words.push(format!("--{CONSISTENT_READS}"));
        }
        Ok(words)
    }
}
