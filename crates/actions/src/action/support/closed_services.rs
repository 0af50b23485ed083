//! Keeps clients from the temporary cluster. It answers their tokens with 403, which none retries.
//!
//! The Services close with the switch, before a client can keep a connection to a new member. They
//! open while the restored members are still sealed, so the nodes follow during the election.

use crate::action::prelude::*;
use baoctl_platform::ClosedServices;

/// Time for each node to follow a changed Service: kube-proxy syncs at most once a second.
const PROPAGATION: Duration = Duration::from_secs(2);

/// True if the members are a cluster that a restore replaces, or will become one.
fn is_restore_ahead(ctx: &Context) -> bool {
    ctx.has_action("restore") && ctx.is_temporary_cluster()
}

/// Closes the Services before a restore. A failure ends no run: clients would wait longer.
pub(crate) async fn close_services(ctx: &Context, armed: &Armed) -> ClosedServices {
    if !is_restore_ahead(ctx) {
        return ClosedServices::default();
    }
    let mut result = ctx.platform.close_services(ctx.replicas > 1, armed).await;
    if result.is_err() {
        ctx.outlast_api_failure().await;
        result = ctx.platform.close_services(ctx.replicas > 1, armed).await;
    }
    result.unwrap_or_else(|error| ClosedServices {
        closed: Vec::new(),
        open: vec![format!("cannot close the Services: {error}")],
    })
}

/// Closes what is still open before the temporary cluster is unsealed, and warns of the rest.
pub(crate) async fn keep_clients_out(ctx: &Context, armed: &Armed) {
    let found = close_services(ctx, armed).await;
    for why in found.open {
        let message = format!("{why}. Until the restore, its clients get 403 for valid tokens");
        ctx.note(Level::Warn, message);
    }
    if !found.closed.is_empty() {
        tokio::time::sleep(PROPAGATION).await;
    }
}

/// Opens the closed Services. Returns true if there were some.
pub(crate) async fn open_services(ctx: &Context, armed: &Armed) -> Result<bool> {
    let closed = ctx.list_closed_services().await?;
    if !closed.is_empty() {
        ctx.platform.open_services(&closed, armed).await?;
    }
    Ok(!closed.is_empty())
}

/// Describes [`close_services`].
pub(crate) fn describe_closing(ctx: &Context) -> Vec<String> {
    calls![if ctx.platform.has_network() && is_restore_ahead(ctx) =>
        "each Service of the members: select no pod while the cluster is temporary"
    ]
}

/// Describes [`open_services`].
pub(crate) fn describe_opening(ctx: &Context) -> Vec<String> {
    calls![if ctx.platform.has_network() && ctx.has_action("restore") =>
        "each Service that the run has closed: select the members again"
    ]
}

/// Lets each Service lead to the members again that an ended run left closed, or took from a source.
pub(crate) async fn reclaim_services(ctx: &Context, armed: &Armed) -> Result<()> {
    let closed = ctx.platform.closed_services().await?;
    ctx.platform.open_services(&closed, armed).await?;
    let taken = ctx.platform.retake_services(armed).await?;
    for name in closed.iter().chain(&taken) {
        ctx.note(
            Level::Info,
            format!("Service {name} leads to the members again"),
        );
    }
    Ok(())
}
