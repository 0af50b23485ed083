//! The released items of this layer, as they were. Each converts to its form in `internal`.

mod error;
mod run_context;

use std::collections::BTreeMap;
use std::path::Path;

use secrecy::SecretString;

pub use self::error::{Error, Result};
pub use self::run_context::Context;
use super::{Configuration, Keys, MemberHealth, Namespace, SourceServer, internal};
use crate::bao::Node;

/// Returns the free bytes on the volume of a directory.
pub fn free_bytes(directory: &Path) -> Result<u64> {
    Ok(internal::free_bytes(directory)?)
}

/// Runs blocking work of the storage layer on a thread of its own.
pub async fn blocking<T, E, F>(work: F) -> Result<T>
where
    T: Send + 'static,
    E: Into<Error> + Send + 'static,
    F: FnOnce() -> std::result::Result<T, E> + Send + 'static,
{
    Ok(internal::blocking(|| work().map_err(Into::<Error>::into)).await?)
}

/// Reads the configuration of the root namespace.
pub async fn read_tables(node: &dyn Node, token: &SecretString) -> Result<Configuration> {
    Ok(internal::read_tables(node, token).await?)
}

/// Reads the configuration of each child namespace, by path.
pub async fn read_namespaces(
    node: &dyn Node,
    token: &SecretString,
) -> Result<BTreeMap<String, Namespace>> {
    Ok(internal::read_namespaces(node, token).await?)
}

/// Observes the members without those that leave the cluster. Waits a moment for unhealthy ones.
pub async fn observe_member_health(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    leaving: &[String],
) -> Result<MemberHealth> {
    Ok(internal::observe_member_health(&ctx.into(), node, token, leaving).await?)
}

/// Observes the source's server.
pub async fn observe_source_server(ctx: &Context) -> Result<SourceServer> {
    Ok(internal::observe_source_server(&ctx.into()).await?)
}

impl Keys {
    /// Finds the source's keys, with the token of the operator's shell if they need it.
    pub async fn find_old(ctx: &Context) -> Result<Self> {
        Ok(Self::of_source(&ctx.into()).await?)
    }

    /// Returns the operator's keys for a new cluster that stays, without those of the source.
    pub fn given_for_new_cluster(ctx: &Context) -> Vec<Result<Self>> {
        let given = Self::list_for_new_cluster(&ctx.into());
        given.into_iter().map(|it| Ok(it?)).collect()
    }

    /// Reads the keys of a file. Errors never quote it.
    pub fn from_file(path: &Path) -> Result<Self> {
        Ok(Self::read_file(path)?)
    }

    /// Parses the same output from another `origin`, which the error names.
    pub fn from_json(text: &str, origin: &str) -> Result<Self> {
        Self::parse(text).map_err(|why| Error::refused(format!("{origin}: {why}")))
    }

    /// Finds the keys that `init` returned in this run.
    pub async fn find_temporary(ctx: &Context) -> Result<Option<Self>> {
        Ok(Self::of_temporary_cluster(&ctx.into()).await?)
    }

    /// True if the given keys include every share of the unseal Secret.
    pub async fn match_unseal_secret(&self, ctx: &Context) -> Result<bool> {
        Ok(self.fit_unseal_secret(&ctx.into()).await?)
    }
}

/// The entry `core/migration`, which keeps a server on file storage from starting.
pub mod migration_lock {
    use super::{Context, Result};
    use crate::context::own_lock;
    pub use crate::context::own_lock::KEY;
    use crate::journal::Armed;

    /// Returns the migration lock if this run wrote it; `None` if there is none.
    pub async fn find_own_lock(ctx: &Context) -> Result<Option<Vec<u8>>> {
        Ok(own_lock::find_own_lock(&ctx.into()).await?)
    }

    /// Removes this run's migration lock.
    pub async fn remove_own_lock(ctx: &Context, armed: &Armed) -> Result<()> {
        Ok(own_lock::remove_own_lock(&ctx.into(), armed).await?)
    }

    /// Returns the file of the migration lock, equal in every process of the run.
    pub fn encode_lock(ctx: &Context) -> Vec<u8> {
        own_lock::encode_lock(&ctx.into())
    }
}

/// Reads the source's data directory without its server.
pub mod sealed_data {
    use std::marker::PhantomData;

    use super::{Configuration, Context, Keys, Result, SecretString};
    use crate::context::sealed_source;
    pub use crate::context::sealed_source::{
        AUTH_TABLES, CLUSTER, Identity, MOUNT_TABLES, SALT, SEAL, SealConfig, StoredToken, TOKENS,
        decode_table, salt_token,
    };

    /// The source's data directory, opened with the unseal shares.
    pub struct SealedData<'ctx>(sealed_source::SealedData, PhantomData<&'ctx Context>);

    impl<'ctx> SealedData<'ctx> {
        /// Opens the data directory; refused if these are not its shares.
        pub async fn open(ctx: &'ctx Context, keys: &Keys, threshold: u32) -> Result<Self> {
            let opened = sealed_source::SealedData::open(&ctx.into(), keys, threshold).await?;
            Ok(Self(opened, PhantomData))
        }

        /// Returns the id of the cluster.
        pub async fn cluster_id(&self) -> Result<String> {
            Ok(self.0.cluster_id().await?)
        }

        /// Returns what the data has of this token.
        pub async fn find_token(&self, token: &SecretString) -> Result<StoredToken> {
            Ok(self.0.find_token(token).await?)
        }

        /// Returns what the server would answer in each of its namespaces.
        pub async fn read_configuration(&self) -> Result<Configuration> {
            Ok(self.0.read_configuration().await?)
        }
    }

    impl SealConfig {
        /// Reads it from the source's data directory; `None` if no server was initialised there.
        pub async fn read(ctx: &Context) -> Result<Option<Self>> {
            Ok(Self::find(&ctx.into()).await?)
        }
    }

    /// Reads the value of an entry as it is stored; `None` if there is no such entry.
    pub async fn read_value(ctx: &Context, key: &str) -> Result<Option<Vec<u8>>> {
        Ok(sealed_source::read_value(&ctx.into(), key).await?)
    }
}
