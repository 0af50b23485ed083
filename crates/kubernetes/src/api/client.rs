//! The client of the Kubernetes API. Every call has a deadline and is made once.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use itertools::Itertools;
use jiff::Timestamp;
use k8s_openapi::{ClusterResourceScope, NamespaceResourceScope};
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Api, Client, Config, Resource};
use secrecy::ExposeSecret;

use super::connection::build_client;
use super::login::with_renewal;
use super::proxy::set_proxy;
use baoctl_bao::{install_crypto, lookup};
use baoctl_core::journal::Armed;
use baoctl_core::model::kubectl;
use baoctl_platform::{Error, Result, bail, refused};

/// The deadline of one call. Port-forwards and execs have deadlines of their own.
const DEADLINE: Duration = Duration::from_secs(20);
/// The deadline for connecting to the API server.
const CONNECT: Duration = Duration::from_secs(10);
/// The deadline of a call that only finds out whether the API server answers.
const PROBE: Duration = Duration::from_secs(3);

/// A cluster and the namespace of the release. Clones share their connections.
#[derive(Clone)]
pub struct Cluster {
    client: Client,
    context: Arc<str>,
    namespace: Arc<str>,
    /// The time at which the kubeconfig's token expires, if it has one.
    expires: Option<Timestamp>,
    /// The pod of the server, if a Deployment runs that.
    pub(super) deployment: Option<Arc<super::workload::DeploymentPod>>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Cluster")
            .field("context", &self.context)
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

fn read_kubeconfig(path: Option<&Path>) -> std::result::Result<Kubeconfig, KubeconfigError> {
    let read_default = || {
        let home = lookup::find_home().ok_or(KubeconfigError::FindPath)?;
        Kubeconfig::read_from(home.join(".kube/config"))
    };
    let read_listed = || Kubeconfig::from_env()?.map_or_else(read_default, Ok);
    path.map_or_else(read_listed, Kubeconfig::read_from)
}

/// Lists the contexts of a kubeconfig; none if it cannot be read.
pub fn list_contexts(kubeconfig: Option<&Path>) -> Vec<String> {
    let contexts = read_kubeconfig(kubeconfig).unwrap_or_default().contexts;
    contexts.into_iter().map(|it| it.name).collect()
}

/// Reads the settings of a context, its name, and the time at which its token expires.
async fn load_context(
    kubeconfig: Option<&Path>,
    context: Option<&str>,
) -> Result<(Config, String, Option<Timestamp>)> {
    let file = read_kubeconfig(kubeconfig).map_err(|error| {
        let why = error_chain(&error);
        refused!("cannot read the kubeconfig: {why}; name another with --kubeconfig")
    })?;
    let Some(context) = context.map(str::to_owned).or(file.current_context.clone()) else {
        bail!("the kubeconfig has no current context; name one with --context");
    };
    let Some(named) = file.contexts.iter().find(|it| it.name == context) else {
        let names = file.contexts.iter().map(|it| &it.name).join(", ");
        bail!("the kubeconfig has no context {context:?}; it has: {names}");
    };
    let settings = named.context.clone().unwrap_or_default();
    let expires = settings.user.and_then(|user| token_expiry(&file, &user));
    let proxy = find_proxy(&file, &settings.cluster);
    let options = KubeConfigOptions {
        context: Some(context.clone()),
        ..KubeConfigOptions::default()
    };
    let config = Config::from_custom_kubeconfig(file, &options).await;
    let mut config = config.map_err(|error| {
        let why = error_chain(&error);
        refused!("cannot use the context {context:?} of the kubeconfig: {why}")
    })?;
    config.connect_timeout = Some(CONNECT);
    set_proxy(&mut config, proxy, |name| std::env::var(name).ok())?;
    Ok((config, context, expires))
}

impl Cluster {
    /// Connects by a kubeconfig and one of its contexts.
    ///
    /// The defaults are the kubeconfig of `kubectl` and its current context. The proxy is that of
    /// the kubeconfig's cluster, or else `HTTPS_PROXY` with the exceptions in `NO_PROXY`.
    pub async fn connect(
        kubeconfig: Option<&Path>,
        context: Option<&str>,
        namespace: &str,
    ) -> Result<Self> {
        install_crypto();
        let (config, context, expires) = load_context(kubeconfig, context).await?;
        let client = build_client(&config)
            .map_err(|error| api_error(&format!("connecting to context {context:?}"), &error))?;
        let file = kubeconfig.map(Path::to_owned);
        let first = (file, context.clone(), config.cluster_url);
        let client = with_renewal(client, namespace, move || {
            let (file, context, server) = first.clone();
            async move {
                let (config, ..) = load_context(file.as_deref(), Some(&context)).await.ok()?;
                // The context may lead to another cluster by now.
                (config.cluster_url == server).then_some(())?;
                baoctl_core::model::spawn_blocking(move || build_client(&config).ok())
                    .await
                    .ok()?
            }
        });
        Ok(Self {
            expires,
            ..Self::new(client, &context, namespace)
        })
    }

    /// Uses an existing client.
    pub fn new(client: Client, context: &str, namespace: &str) -> Self {
        Self {
            client,
            context: context.into(),
            namespace: namespace.into(),
            expires: None,
            deployment: None,
        }
    }

    /// Returns the time at which the client's token expires.
    ///
    /// `None` if it does not say, or if a program renews it.
    pub const fn expires(&self) -> Option<Timestamp> {
        self.expires
    }

    /// Returns the name of the kubeconfig's context.
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Returns the start of a `kubectl` command on the release's namespace.
    pub fn kubectl(&self) -> String {
        kubectl(&self.context, &self.namespace)
    }

    /// Returns the release's namespace.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the same cluster with another namespace.
    pub(crate) fn in_namespace(&self, namespace: &str) -> Self {
        Self::new(self.client(), &self.context, namespace)
    }

    /// Returns the client itself, for objects without a typed API.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the API for a kind of objects in the release's namespace.
    pub fn api<K>(&self) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope>,
        K::DynamicType: Default,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Returns the API for a kind of objects without a namespace.
    pub fn all<K>(&self) -> Api<K>
    where
        K: Resource<Scope = ClusterResourceScope>,
        K::DynamicType: Default,
    {
        Api::all(self.client.clone())
    }

    /// True if the API server answers, whatever it says.
    pub async fn answers(&self) -> bool {
        let version = tokio::time::timeout(PROBE, self.client.apiserver_version());
        matches!(version.await, Ok(Ok(_) | Err(kube::Error::Api(_))))
    }
}

/// Returns the time at which a user's token expires.
///
/// It is the `exp` of a JWT (RFC 7519), which is not verified.
fn token_expiry(file: &Kubeconfig, user: &str) -> Option<Timestamp> {
    let auth = file.auth_infos.iter().find(|it| it.name == user)?;
    let token = auth.auth_info.as_ref()?.token.as_ref()?;
    let claims = token.expose_secret().split('.').nth(1)?;
    let claims = base64_simd::URL_SAFE_NO_PAD.decode_to_vec(claims).ok()?;
    let claims: serde_json::Value = serde_json::from_slice(&claims).ok()?;
    Timestamp::from_second(claims["exp"].as_i64()?).ok()
}

/// Returns the proxy that the kubeconfig names for a cluster.
fn find_proxy(file: &Kubeconfig, cluster: &str) -> Option<String> {
    let named = file.clusters.iter().filter(|it| it.name == cluster);
    named
        .filter_map(|it| it.cluster.as_ref()?.proxy_url.clone())
        .find(|url| !url.is_empty())
}

/// Makes one call to the API within 20 s. `doing` names it in errors: `reading Pod openbao-0`.
pub fn call<'a, T: 'a>(
    doing: impl AsRef<str>,
    future: impl Future<Output = kube::Result<T>> + Send + 'a,
) -> BoxFuture<'a, Result<T>> {
    call_within(doing.as_ref(), DEADLINE, future)
}

/// Makes one call that changes the cluster, which only an armed action may.
pub fn change<'a, T: 'a>(
    _: &Armed,
    doing: impl AsRef<str>,
    future: impl Future<Output = kube::Result<T>> + Send + 'a,
) -> BoxFuture<'a, Result<T>> {
    call(doing, future)
}

/// Makes one call to the API with a deadline of its own.
pub(crate) fn call_within<'a, T: 'a>(
    doing: &str,
    deadline: Duration,
    future: impl Future<Output = kube::Result<T>> + Send + 'a,
) -> BoxFuture<'a, Result<T>> {
    // The client's futures are large, and the compiler would go through them for each caller.
    let future: BoxFuture<'a, _> = Box::pin(future);
    let answer = tokio::time::timeout(deadline, future);
    let doing = doing.to_owned();
    Box::pin(async move {
        if let Ok(answer) = answer.await {
            return answer.map_err(|error| api_error(&doing, &error));
        }
        let (seconds, status) = (deadline.as_secs(), None);
        let why = format!(
            "the API server did not answer within {seconds} s; check `kubectl get --raw /readyz`"
        );
        Err(Error::Cluster { doing, why, status })
    })
}

/// Turns an error with one of these HTTP statuses into `None`.
pub(crate) fn ignore_status<T>(answer: Result<T>, statuses: &[u16]) -> Result<Option<T>> {
    match answer {
        Err(error) if error.status().is_some_and(|it| statuses.contains(&it)) => Ok(None),
        answer => answer.map(Some),
    }
}

/// Turns the error "not found" into `None`.
pub fn ignore_missing<T>(answer: Result<T>) -> Result<Option<T>> {
    ignore_status(answer, &[404])
}

/// Returns `None` if the user lacks the right.
pub fn unless_forbidden<T>(answer: Result<T>) -> Result<Option<T>> {
    ignore_status(answer, &[403])
}

/// Accepts that an object to create exists.
///
/// An earlier call, whose answer was lost, has created it.
pub(crate) fn ignore_existing<T>(answer: Result<T>) -> Result<()> {
    ignore_status(answer, &[409]).map(drop)
}

/// Repeats a read and its write while another writer comes between them.
///
/// The status that a controller writes changes an object's version, too.
pub(crate) async fn retry_on_conflict<F>(read_and_write: impl Fn() -> F) -> Result<()>
where
    F: Future<Output = Result<()>>,
{
    for pause in [50, 100, 200, 400, 800, 1600] {
        match read_and_write().await {
            Err(error) if error.status() == Some(409) => {}
            done => return done,
        }
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
    read_and_write().await
}

/// Turns a failed call into an error that says what to do.
pub(crate) fn api_error(doing: &str, error: &kube::Error) -> Error {
    use kube::client::UpgradeConnectionError::ProtocolSwitch;
    let (why, status) = match error {
        kube::Error::Api(status) => (
            explain_status(status.code, &status.message, &status.reason),
            Some(status.code).filter(|code| *code > 0),
        ),
        kube::Error::Auth(error) => (
            format!(
                "cannot use the credentials of the kubeconfig: {}; log in again, then resume",
                error_chain(error)
            ),
            Some(401),
        ),
        kube::Error::UpgradeConnection(ProtocolSwitch(code)) => (
            explain_status(code.as_u16(), "the API server refused the stream", ""),
            Some(code.as_u16()),
        ),
        kube::Error::SerdeError(_) | kube::Error::BuildRequest(_) => {
            // Another try would fail as well.
            return refused!("{doing}: unexpected answer: {}", error_chain(error));
        }
        error => (
            format!("cannot reach the API server: {}", error_chain(error)),
            None,
        ),
    };
    let doing = doing.to_owned();
    Error::Cluster { doing, why, status }
}

fn explain_status(code: u16, message: &str, reason: &str) -> String {
    let words = if message.is_empty() { reason } else { message };
    match code {
        401 => format!(
            "{words}: the API server does not accept the credentials of the context; log in again"
        ),
        403 => match missing_permission(message) {
            Some(right) => format!("{words}; grant the right to {right}"),
            None => format!("{words} (403)"),
        },
        409 => format!("{words} (409)"),
        429 => format!("{words}: the API server is overloaded (429)"),
        code if code >= 500 => format!("{words} (HTTP {code})"),
        _ => words.to_owned(),
    }
}

/// Finds the missing permission in the API server's message.
///
/// It returns `verb` `resources` of group in namespace n.
pub(crate) fn missing_permission(message: &str) -> Option<String> {
    let rest = message.split_once(" cannot ")?.1;
    let (verb, rest) = rest.split_once(" resource \"")?;
    let (resource, rest) = rest.split_once('"')?;
    let group = quoted_after(rest, "in API group \"").filter(|group| !group.is_empty());
    let group = group.map_or_default(|it| format!(" of {it}"));
    let place = quoted_after(rest, "in the namespace \"");
    let place = place.map_or_else(String::new, |it| format!(" in namespace {it}"));
    Some(format!("`{verb}` `{resource}`{group}{place}"))
}

fn quoted_after<'text>(text: &'text str, before: &str) -> Option<&'text str> {
    let rest = text.split_once(before)?.1;
    Some(rest.split_once('"')?.0)
}

/// Describes a failure of the kubeconfig's login program.
///
/// `kube` quotes the program with its environment and output, which may hold secrets.
fn login_failure(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    use kube::client::AuthError::{AuthExecParse, AuthExecRun};
    let why = match error.downcast_ref() {
        Some(AuthExecRun { out, .. }) => format!("ended with {}", out.status),
        Some(AuthExecParse(_)) => "printed no credentials".to_owned(),
        _ => return login_failure(error.source()?),
    };
    Some(format!(
        "its login program {why} (`kubectl get pods` shows the reason)"
    ))
}

/// Returns an error with its sources, without repetitions.
pub(crate) fn error_chain(error: &(dyn std::error::Error + 'static)) -> String {
    if let Some(failure) = login_failure(error) {
        return failure;
    }
    let mut text = error.to_string();
    for inner in std::iter::successors(error.source(), |it| it.source()) {
        let reason = inner.to_string();
        if !text.contains(&reason) {
            text = format!("{text}: {reason}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;

    use super::*;

    #[test]
    fn forbidden_call_names_the_missing_permission() {
        let message = "pods \"openbao-0\" is forbidden: User \"me\" cannot create resource \"pods/exec\" in API group \"\" in the namespace \"bao\"";
        let why = explain_status(403, message, "Forbidden");
        assert!(
            why.ends_with("grant the right to `create` `pods/exec` in namespace bao"),
            "{why}"
        );
        let message = "x is forbidden: User \"me\" cannot patch resource \"statefulsets\" in API group \"apps\" in the namespace \"bao\"";
        assert_eq!(
            missing_permission(message).unwrap(),
            "`patch` `statefulsets` of apps in namespace bao"
        );
        assert!(missing_permission("denied by a webhook").is_none());
    }

    #[test]
    fn only_overload_and_server_errors_are_transient() {
        let answer = |code: u16| {
            let status = kube::core::Status {
                code,
                message: "words".to_owned(),
                ..kube::core::Status::default()
            };
            api_error("reading", &kube::Error::Api(Box::new(status)))
        };
        for code in [429, 500, 503, 504] {
            assert!(answer(code).is_transient(), "{code}");
        }
        for code in [401, 403, 404, 409, 422] {
            assert!(!answer(code).is_transient(), "{code}");
            assert_eq!(answer(code).status(), Some(code));
        }
        assert!(ignore_missing::<()>(Err(answer(404))).unwrap().is_none());
        assert!(ignore_missing::<()>(Err(answer(403))).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_conflict_is_repeated_and_not_for_ever() {
        for (code, failures, tries, end) in [
            (409, 2, 3, None),
            (409, 9, 7, Some(409)),
            (403, 2, 1, Some(403)),
        ] {
            let count = std::cell::Cell::new(0);
            let write = || async {
                if count.replace(count.get() + 1) == failures {
                    return Ok(());
                }
                let (doing, why, status) = (String::new(), String::new(), Some(code));
                Err(Error::Cluster { doing, why, status })
            };
            let found = retry_on_conflict(write)
                .await
                .err()
                .and_then(|it| it.status());
            assert_eq!((count.get(), found), (tries, end));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn call_without_answer_times_out() {
        let error = call("reading", std::future::pending::<kube::Result<()>>())
            .await
            .unwrap_err();
        assert!(error.is_transient());
        assert!(error.to_string().contains("within 20 s"), "{error}");
    }

    const KUBECONFIG: &str = "
apiVersion: v1
kind: Config
current-context: one
clusters:
- {name: c, cluster: {server: 'http://127.0.0.1:1'}}
contexts:
- {name: one, context: {cluster: c, user: u}}
- {name: two, context: {cluster: c, user: u}}
users:
- {name: u, user: {}}
";

    #[tokio::test]
    async fn failed_login_program_is_not_quoted() {
        let work = tempfile::tempdir().unwrap();
        let path = work.path().join("kubeconfig");
        for (script, expected) in [
            ("echo from-output >&2; exit 3", "ended with exit status: 3"),
            ("echo from-output", "printed no credentials"),
        ] {
            let login = serde_json::json!({"exec": {
                "apiVersion": "client.authentication.k8s.io/v1",
                "command": "sh",
                "args": ["-c", script, "from-arguments"],
                "env": [{"name": "TOKEN", "value": "from-environment"}],
                "interactiveMode": "Never",
            }});
            let kubeconfig = KUBECONFIG.replace("user: {}", &format!("user: {login}"));
            std::fs::write(&path, kubeconfig).unwrap();
            let error = match Cluster::connect(Some(&path), None, "bao").await {
                Ok(cluster) => cluster.find::<Pod>("x").await.unwrap_err(),
                Err(error) => error,
            };
            let text = format!("{error} {error:?}");
            assert!(text.contains(expected), "{text}");
            assert!(!text.contains("from-"), "{text}");
        }
    }

    #[tokio::test]
    async fn current_context_is_used_by_default() {
        let work = tempfile::tempdir().unwrap();
        let path = work.path().join("kubeconfig");
        std::fs::write(&path, KUBECONFIG).unwrap();
        let by = |context| Cluster::connect(Some(&path), context, "bao");
        assert_eq!(by(None).await.unwrap().context(), "one");
        assert_eq!(by(Some("two")).await.unwrap().context(), "two");
        let error = by(Some("three")).await.unwrap_err().to_string();
        assert!(error.contains("it has: one, two"), "{error}");
        let cluster = by(None).await.unwrap();
        let absent = cluster.find::<Pod>("x").await.unwrap_err();
        assert!(absent.is_transient(), "{absent}");
    }
}
