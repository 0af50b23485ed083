//! Prepares a data directory beside the source's own, and exchanges the two.

use super::access::{FUNCTIONS, VolumeAccess};
use super::listing::{Listing, parse_manifest};
use super::{MANIFEST, list_files, remove_files, require_data, written_store};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::migration::PARALLEL;
use baoctl_platform::{Error, Result, StagedData};
use baoctl_storage::{DigestList, SourceState};

const CREATE: &str = r#"mkdir -p -m 700 "$1/$2""#;
const UNPACK: &str = include_str!("scripts/unpack_data.sh");
const MAKE_STORE: &str = include_str!("scripts/make_store.sh");
pub(super) const PLACE: &str = concat!(
    include_str!("scripts/store.sh"),
    include_str!("scripts/place_data.sh")
);

/// See [`baoctl_platform::Volumes::stage_data`].
pub(super) async fn stage(
    volumes: &VolumeAccess,
    staged: &StagedData,
    meter: &dyn Meter,
    armed: &Armed,
) -> Result<DigestList> {
    // A second `bao` must not take the memory of a server that runs.
    let data = Box::pin(volumes.open_shell(&staged.member, staged.is_store)).await?;
    let mut data = require_data(&staged.member, data)?;
    data.change(CREATE, &[&staged.directory], b"", armed)
        .await?;
    data.path = format!("{}/{}", data.path, staged.directory);
    written_store::upload(&data, &staged.archive, "earlier", meter, armed).await?;
    data.path.push_str("/files");
    if !staged.removed.is_empty() {
        remove_files(&data, &staged.removed, armed).await?;
    }
    let store = if staged.is_store { MAKE_STORE } else { "" };
    let script = format!("parallel={PARALLEL}\n{FUNCTIONS}{UNPACK}{store}");
    list_files(&data, &script, meter).await?;
    let (out, exit) = list_files(&data, MANIFEST, meter).await?;
    match parse_manifest(&out, SourceState::Sealed, &exit)? {
        Listing::Complete(list) => Ok(list),
        Listing::Changed(_, what) => Err(Error::Refused(format!("in {}, {what}", data.path))),
    }
}
