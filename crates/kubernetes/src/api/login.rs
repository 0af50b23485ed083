//! Logs in again when the API server no longer accepts the credentials.
//!
//! `kube` renews the tokens of a login program, but not its certificates. Those of Pinniped last five
//! minutes.

use std::sync::Arc;

use hyper::{Request, Response, StatusCode};
use kube::Client;
use kube::client::Body;
use tokio::sync::Mutex;
use tower::service_fn;

/// Returns a client that repeats a call once after a new login. Nothing has handled such a call.
pub(super) fn with_renewal<F: Future<Output = Option<Client>> + Send + 'static>(
    first: Client,
    namespace: &str,
    connect: impl Fn() -> F + Send + 'static,
) -> Client {
    let shared = Arc::new(Mutex::new(Arc::new(first)));
    let service = service_fn(move |request: Request<Body>| {
        let (shared, login) = (shared.clone(), connect());
        async move {
            let (used, (head, body)) = (shared.lock().await.clone(), request.into_parts());
            let again = body
                .try_clone()
                .map(|it| Request::from_parts(head.clone(), it));
            let answer = used.send(Request::from_parts(head, body)).await;
            let Some(again) = again.filter(|_| is_expired(&answer)) else {
                return answer;
            };
            let mut current = shared.lock().await;
            // Calls that fail together share one login.
            if Arc::ptr_eq(&current, &used) {
                let Some(new) = Box::pin(login).await else {
                    return answer;
                };
                *current = Arc::new(new);
            }
            let renewed = current.clone();
            drop(current);
            renewed.send(again).await
        }
    });
    Client::new(service, namespace)
}

/// True for a 401, and for a proxy that refuses the certificate in the TLS handshake.
fn is_expired(answer: &kube::Result<Response<Body>>) -> bool {
    match answer {
        Ok(response) => response.status() == StatusCode::UNAUTHORIZED,
        Err(error) => format!("{error:?}").contains("AlertReceived(CertificateExpired)"),
    }
}
