//! baoctl reaches each listener that `bao` reaches.

use std::fs;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};

use baoctl_bao::{HttpNode, Node, Transport};

use crate::target::{soon, wait};

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

const CERTIFICATES: &str = "\
    new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-521 -nodes'
    $new -subj /CN=ca -keyout ca.key -out ca.crt
    $new -subj /CN=bao -keyout key -out cert -CA ca.crt -CAkey ca.key \
      -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";

#[test]
fn listener_with_p_521_and_only_a_post_quantum_key_exchange_answers() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name| directory.path().join(name);
    let mut shell = Command::new("sh");
    let made = shell
        .args(["-ec", CERTIFICATES])
        .current_dir(&directory)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let exchanges = ["X25519MLKEM768", "SecP256r1MLKEM768", "SecP384r1MLKEM1024"];
    let addresses = exchanges.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
    let addresses = addresses.map(|it| it.local_addr().unwrap());
    let listeners = std::iter::zip(exchanges, addresses).map(|(exchange, address)| {
        format!(
            "listener \"tcp\" {{\naddress = \"{address}\"\ntls_cert_file = \"cert\"\ntls_key_file = \"key\"\n\
             tls_key_exchange_preferences = [\"{exchange}\"]\n}}\n"
        )
    });
    let config = "storage \"inmem\" {}\n".to_owned() + &listeners.collect::<String>();
    fs::write(file("config.hcl"), config).unwrap();
    let mut bao = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/bao/2.7.2/bao"));
    bao.args(["server", "-config=config.hcl"])
        .current_dir(&directory);
    let _server = Server(bao.stdout(Stdio::null()).spawn().unwrap());

    let read = |name| Some(fs::read(file(name)).unwrap());
    for address in addresses {
        for (ca_pem, certificate) in [(read("ca.crt"), None), (None, read("cert"))] {
            let transport = Transport {
                ca_pem,
                certificate,
                ..Transport::default()
            };
            let node = HttpNode::over("bao", &format!("https://{address}"), &transport).unwrap();
            soon("an answer", || wait(node.seal_status()).is_ok());
        }
    }
}
