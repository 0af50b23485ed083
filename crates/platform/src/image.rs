//! The names of container images.

use super::ServerChange;

/// Returns the image with a version in place of its tag and digest; unchanged for `None`.
pub fn image_of_version(image: &str, version: Option<&str>) -> String {
    version.map_or_else(
        || image.to_owned(),
        |it| format!("{}:{it}", split_image(image).0),
    )
}

/// Returns the tag of an image, or a tag, with another version. What surrounds the version stays.
pub(crate) fn tag_of_version(image: &str, version: &str) -> String {
    let name = image.split('@').next().and_then(|it| it.rsplit('/').next());
    let tag = name
        .and_then(|it| it.rsplit(':').next())
        .unwrap_or_default();
    let number = tag.strip_prefix('v').unwrap_or(tag);
    let suffix = number.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    if suffix == number {
        return version.to_owned();
    }
    format!("{}{version}{suffix}", &tag[..tag.len() - number.len()])
}

/// Returns the image after a change.
pub fn change_image(image: &str, change: &ServerChange) -> String {
    let tag = change.version.as_ref().map(|it| tag_of_version(image, it));
    let named = change.image.clone();
    named.unwrap_or_else(|| image_of_version(image, tag.as_deref()))
}

/// Splits an image into its name, and its tag with the digest.
pub fn split_image(image: &str) -> (&str, &str) {
    // The registry may have a port.
    let start = image.rfind('/').unwrap_or_default();
    let end = image[start..].find([':', '@']).map(|it| start + it);
    end.map_or((image, ""), |it| (&image[..it], &image[it + 1..]))
}
