//! Recognises responses of a failed port-forward, which do not come from the server.

use std::time::Duration;

use reqwest::{Response, StatusCode};

use super::error::Call;
use crate::Result;

/// The header of such a response, always with status 502; the body has the reason.
pub const FORWARD_HEADER: &str = "x-baoctl-forward";
/// Its value if the server received nothing.
pub const FORWARD_UNREACHABLE: &str = "unreachable";
/// Its value if the server may have received the request.
pub const FORWARD_BROKEN: &str = "broken";

/// The reason arrives together with the headers, or not at all.
const REASON: Duration = Duration::from_secs(2);

/// Returns responses of the server, and converts those of a failed port-forward into errors.
pub(super) async fn judge(call: &Call, response: Response) -> Result<Response> {
    let kind = response.headers().get(FORWARD_HEADER).cloned();
    let Some(kind) = kind.filter(|_| response.status() == StatusCode::BAD_GATEWAY) else {
        return Ok(response);
    };
    let why = match tokio::time::timeout(REASON, response.text()).await {
        Ok(Ok(why)) if !why.is_empty() => why,
        _ => "no further reason".to_owned(),
    };
    Err(if kind == FORWARD_UNREACHABLE {
        call.unreachable(why)
    } else {
        call.broken(why)
    })
}
