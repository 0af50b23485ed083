//! Restarts a member whose process is in a state that nothing else ends.

use super::cluster::start_and_unseal;
use super::rolling::await_write;
use crate::action::prelude::*;

/// Time after the first unseal of a new member within which a second one shows.
pub const SECOND_UNSEAL: Duration = Duration::from_millis(1500);

/// Restarts and unseals a member that has its data, and notes why.
pub async fn restart_member(
    ctx: &Context,
    member: &str,
    why: &str,
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    ctx.note(Level::Info, format!("{member} {why}: restarting it"));
    ctx.platform.restart_server(member, armed).await?;
    start_and_unseal(ctx, &[member.to_owned()], keys, armed).await
}

/// Restarts each member that was unsealed twice, while all others have the last write.
///
/// No run can keep an unseal hook from doing that: see [`RaftLog`].
pub async fn restart_twice_unsealed(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let members = ctx.platform.members();
    for member in &members {
        if RaftLog::read(ctx, member).await.is_unsealed_twice() {
            await_write(ctx, &members, &keys.token, armed).await?;
            restart_member(ctx, member, UNSEALED_TWICE, keys, armed).await?;
            await_write(ctx, &members, &keys.token, armed).await?;
            await_own_reads(ctx, member, keys).await;
        }
    }
    Ok(())
}

/// Waits a moment for a restarted standby, which redirects until it has set up its mounts.
async fn await_own_reads(ctx: &Context, member: &str, keys: &Keys) {
    let observe = async || {
        let answer = ctx.node(member)?.lookup_self(&keys.token).await;
        Ok(Readiness::ready_if(answer.is_ok(), (), "it does not"))
    };
    let (limit, pause) = (Duration::from_secs(15), Duration::from_millis(250));
    let _ = ctx
        .wait_for(&format!("{member} to serve"), limit, pause, observe)
        .await;
}
