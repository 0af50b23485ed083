//! Keeps clients away from members that are still sealed.
//!
//! A Service sends clients to every member whose pod is ready, and with the chart's probe a sealed
//! member is.

use super::prelude::*;
use super::support::release::{describe_routes, route_clients};

/// See [`super::ActionSpec::RouteToFirst`].
pub struct RouteToFirst;

/// See [`super::ActionSpec::RouteToAll`].
pub struct RouteToAll;

/// See [`super::ActionSpec::TakeServices`].
pub struct TakeServices;

const TO_ALL: &str = "each Service that was changed: select all members again";
const NO_SERVICE: &str = "no Service sends clients to sealed members";

/// Observes whether clients reach only `member`, or every member.
async fn observe_routes(ctx: &Context, member: Option<String>) -> Result<Observation> {
    let services = ctx.platform.client_services().await?;
    if services.is_empty() {
        return Ok(Observation::NotApplicable(NO_SERVICE.to_owned()));
    }
    let is_done = services.iter().all(|it| it.only == member);
    let summary = describe_routes(&services, member);
    Ok(Observation::done_if(is_done, summary))
}

#[async_trait]
impl Action for RouteToFirst {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.first().unwrap_or_default();
        format!("send clients only to {first} until the others are unsealed")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "each Service that sends clients to all members: select only {first}"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        observe_routes(ctx, Some(ctx.first()?)).await
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(Evidence::new(route_clients(ctx, Some(ctx.first()?), &armed).await?).into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["{TO_ALL}"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        route_clients(ctx, None, &armed).await
    }
}

#[async_trait]
impl Action for RouteToAll {
    fn title(&self, _: &Context) -> String {
        "send clients to every member again".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["{TO_ALL}"])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        observe_routes(ctx, None).await
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(Evidence::new(route_clients(ctx, None, &armed).await?).into())
    }
}

/// Returns where the Services of the source lead: to the new release, or its first member until the others are unsealed.
fn successor(ctx: &Context) -> Result<String> {
    let is_narrowed = ctx.replicas > 1 && ctx.has_action("route-to-all");
    if is_narrowed && ctx.find_action("route-to-all").is_none() {
        return ctx.first();
    }
    Ok(ctx.platform.target().release)
}

#[async_trait]
impl Action for TakeServices {
    async fn lacks(&self, ctx: &Context) -> Result<Option<String>> {
        let source = ctx.of_source().platform;
        // In the outage a refusal would only keep the new cluster from starting.
        let is_ahead = ctx.inputs.take_services && !ctx.state.is_in_outage();
        let Some(release) = source.in_cluster().filter(|_| is_ahead) else {
            return Ok(None);
        };
        for service in source.client_services().await? {
            if let Err(error) = release.try_route(&service.name, &successor(ctx)?).await {
                return Ok(Some(format!(
                    "--take-services would fail: {error}. Allow that change, then repeat the command"
                )));
            }
        }
        Ok(None)
    }

    fn title(&self, _: &Context) -> String {
        "let the Services of the source lead to the new cluster".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if ctx.inputs.take_services =>
            "each Service that sends clients to the source: select the new members"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !ctx.inputs.take_services {
            let why = "clients need the new address, without --take-services";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        observe_routes(&ctx.of_source(), Some(successor(ctx)?)).await
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let routed = route_clients(&ctx.of_source(), Some(successor(ctx)?), &armed).await?;
        Ok(Evidence::new(routed).into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "each Service that was changed: select the source again"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        route_clients(&ctx.of_source(), None, &armed).await
    }
}
