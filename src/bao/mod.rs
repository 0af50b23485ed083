//! A typed client for one OpenBao node.
//!
//! Every call has a deadline, redirects are not followed, and secrets are never printed.

mod environment;
mod error;
mod http;
mod keys;
pub(crate) mod lookup;
mod model;
mod node;
mod rotation;

pub(crate) use environment::read_variable;
pub use error::{Error, Result};
pub(crate) use http::{CLIENT_CERTIFICATE_HINT, has_client_certificate};
pub use http::{Deadlines, HttpNode, Transport, Tunnel, install_crypto};
pub(crate) use http::{FORWARD_BROKEN, FORWARD_HEADER, FORWARD_UNREACHABLE};
pub use keys::CliToken;
pub use keys::{Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
pub(crate) use model::null_as_default;
pub use model::{
    AuditDevice, Health, Leader, Mount, RaftConfiguration, RaftServer, SealStatus, TokenDetails,
    VoterState,
};
pub use node::Node;
pub(crate) use rotation::rotation_path;
pub use rotation::{Rotation, RotationCall};
