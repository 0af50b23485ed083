//! API of one server, through its own port-forward.

use std::sync::OnceLock;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::config::{Config, KubeConfigOptions, Kubeconfig};
use reqwest::{Client, Method};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_util::task::AbortOnDropHandle;

use crate::cluster::cluster;

/// A forwarded port of a pod, closed when dropped.
pub struct Api {
    _forward: AbortOnDropHandle<()>,
    base: String,
    client: Client,
    token: String,
}

pub fn runtime() -> &'static Runtime {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    RUNTIME.get_or_init(|| Runtime::new().unwrap())
}

/// Returns the pods of a namespace. Tests poll them, and each start of `kubectl` takes 0.1 s of a core.
pub fn pods(namespace: &str) -> kube::Api<Pod> {
    static CLIENT: OnceLock<kube::Client> = OnceLock::new();
    let connect = async {
        baoctl_bao::install_crypto();
        let file = Kubeconfig::read_from(&cluster().kubeconfig).unwrap();
        let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
        config.unwrap().try_into().unwrap()
    };
    let client = CLIENT.get_or_init(|| runtime().block_on(connect));
    kube::Api::namespaced(client.clone(), namespace)
}

/// Forwards each connection to the server's port, or closes it.
async fn forward(listener: TcpListener, pods: kube::Api<Pod>, pod: String, port: u16) {
    while let Ok((mut client, _)) = listener.accept().await {
        let (pods, pod) = (pods.clone(), pod.clone());
        client.set_nodelay(true).unwrap();
        tokio::spawn(async move {
            if let Ok(mut ports) = pods.portforward(&pod, &[port]).await {
                let mut server = ports.take_stream(port).unwrap();
                let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
                ports.abort();
            }
        });
    }
}

impl Api {
    pub fn open(namespace: &str, pod: &str, tls: bool, token: &str) -> Self {
        Self::open_port(namespace, pod, 8200, tls, token)
    }

    pub fn open_port(namespace: &str, pod: &str, to: u16, tls: bool, token: &str) -> Self {
        let listener = runtime()
            .block_on(TcpListener::bind("127.0.0.1:0"))
            .unwrap();
        let port = listener.local_addr().unwrap().port();
        let forward = runtime().spawn(forward(listener, pods(namespace), pod.to_owned(), to));
        let scheme = if tls { "https" } else { "http" };
        // `baoctl` checks the certificate; this client does not have to.
        let client = Client::builder()
            .no_proxy()
            .tls_danger_accept_invalid_certs(true)
            .timeout(Duration::from_mins(1))
            .build()
            .unwrap();
        Self {
            _forward: AbortOnDropHandle::new(forward),
            base: format!("{scheme}://127.0.0.1:{port}/v1/"),
            client,
            token: token.to_owned(),
        }
    }

    /// Sends a request and returns the status and the answer.
    pub async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> (u16, Value) {
        let mut request = self
            .client
            .request(method, format!("{}{path}", self.base))
            .header("X-Vault-Token", &self.token);
        if let Some(body) = body {
            request = request.json(body);
        }
        match request.send().await {
            Ok(response) => {
                let status = response.status().as_u16();
                (status, response.json().await.unwrap_or_default())
            }
            Err(error) => (0, Value::String(error.to_string())),
        }
    }

    pub fn get(&self, path: &str) -> (u16, Value) {
        runtime().block_on(self.send(Method::GET, path, None))
    }

    /// Writes to a path and expects success.
    #[track_caller]
    pub fn put(&self, path: &str, body: &Value) -> Value {
        let (status, answer) = runtime().block_on(self.send(Method::POST, path, Some(body)));
        assert!((200..300).contains(&status), "{path}: {status} {answer}");
        answer
    }

    /// Reads a path and expects success. Returns the bytes.
    #[track_caller]
    pub fn download(&self, path: &str) -> Vec<u8> {
        let url = format!("{}{path}", self.base);
        let request = self.client.get(url).header("X-Vault-Token", &self.token);
        let bytes = runtime().block_on(async {
            let answer = request.send().await?.error_for_status()?;
            answer.bytes().await
        });
        bytes.unwrap().to_vec()
    }

    pub fn seal_status(&self) -> Value {
        self.get("sys/seal-status").1
    }

    pub fn set_token(&mut self, token: &str) {
        token.clone_into(&mut self.token);
    }
}
