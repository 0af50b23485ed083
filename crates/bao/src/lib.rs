//! A typed client for one OpenBao node.
//!
//! Every call has a deadline, redirects are not followed, and secrets are never printed.
//!
//! It may use `core` and `storage`. It knows one server at a time, and no platform.

mod environment;
mod error;
mod http;
mod keys;
pub mod lookup;
mod model;
mod node;
mod rotation;

pub use environment::read_variable;
pub use error::{Error, Result};
pub use http::{
    CLIENT_CERTIFICATE_HINT, Deadlines, FORWARD_BROKEN, FORWARD_HEADER, FORWARD_UNREACHABLE,
    HttpNode, Transport, Tunnel, has_client_certificate, install_crypto,
};
pub use keys::{CliToken, Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
pub use model::{
    AuditDevice, Health, Leader, Mount, RaftConfiguration, RaftServer, SealStatus, TokenDetails,
    VoterState, null_as_default,
};
pub use node::{KEY_ENDPOINTS, Node};
pub use rotation::{Rotation, RotationCall, rotation_path};
