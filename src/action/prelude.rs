//! Names that almost every action uses, among them all facts of the journal.

pub(super) use std::time::Duration;

pub(super) use async_trait::async_trait;
pub(super) use secrecy::SecretString;

pub(super) use super::contract::calls;
pub(super) use super::internal::Action;
pub(super) use super::{Evidence, Observation, Outcome};
pub(super) use crate::context::*;
// These take the place of the released items of the same names.
pub(super) use crate::context::internal::{
    Context, Error, Result, blocking, free_bytes, observe_member_health, observe_source_server,
    read_namespaces, read_tables,
};
pub(super) use crate::event::Level;
pub(super) use crate::journal::{Armed, Mark};
pub(super) use crate::model::StorageKind;
pub(super) use crate::platform::SecretName;
