//! Checks the files that the next start of each member reads, and those of its plugins.

use serde_json::Value;

use crate::check::Findings;
use crate::context::{Context, Keys, Result};
use baoctl_platform::start_inputs::list_read;

const FILES: &str = "server-files";
const PLUGINS: &str = "server-plugin-files";
/// Prints the digest of each program in and below a directory. One that cannot be read is left out.
const HASH_PROGRAMS: &str = r#"command -v sha256sum >/dev/null || { echo "there is no sha256sum" >&2; exit 1; }
hash_all() {
    for file in "$1"/*; do
        if [ -d "$file" ]; then hash_all "$file"; elif [ -x "$file" ] && [ -r "$file" ]; then sha256sum <"$file"; fi
    done
}
hash_all "$1""#;

/// Fails for each of these members that would not start again for lack of a file.
pub async fn check_files(ctx: &Context, members: &[String], found: &mut Findings) {
    let (settings, mut is_sound) = (ctx.platform.settings(), true);
    for member in members {
        let missing = async {
            let files = list_read(&settings.read_next_config(member).await?);
            settings.find_missing(member, files).await
        };
        let missing = found.or_unknown(FILES, missing.await);
        is_sound &= missing.as_ref().is_some_and(Vec::is_empty);
        if let Some(missing) = missing.filter(|it| !it.is_empty()) {
            let why = format!(
                "the next start of {member} cannot read {}",
                missing.join(", ")
            );
            let hint = "do not restart it: it would not serve again. Put that back, readable for the server's user, or take it out of the configuration";
            found.fail(FILES, why, hint);
        }
    }
    if is_sound {
        found.pass(FILES, "the next start finds each file that it reads");
    }
}

/// Fails for each of these members that lacks a registered plugin. Only a leader runs one, so no request shows that.
pub async fn check_plugins(ctx: &Context, members: &[String], keys: &Keys, found: &mut Findings) {
    let mut catalog = None;
    for member in members {
        let lacking = async {
            let config = ctx.platform.settings().read_next_config(member).await?;
            let Some(directory) = config.text("plugin_directory") else {
                return Result::Ok(None);
            };
            if catalog.is_none() {
                catalog = ctx
                    .node(member)?
                    .read(&keys.token, "sys/plugins/catalog")
                    .await?;
            }
            let paths = [directory.to_owned()];
            let settings = ctx.platform.settings();
            let digests = settings
                .run_as_server(member, HASH_PROGRAMS, &paths)
                .await?;
            let names = catalog.iter().flat_map(|it| list_lacking(it, &digests));
            Ok(Some((directory.to_owned(), Vec::from_iter(names))))
        };
        match found.or_unknown(PLUGINS, lacking.await).flatten() {
            Some((_, names)) if names.is_empty() => {
                found.pass(PLUGINS, format!("{member} has each registered plugin"));
            }
            Some((directory, names)) => found.fail(
                PLUGINS,
                format!("{directory} of {member} lacks the program of the plugin {}", names.join(", ")),
                "copy it there from a member that has it: its mounts fail while this member leads. If no mount uses it, `bao plugin deregister` removes it",
            ),
            None => {}
        }
    }
}

/// Names the registered plugins whose digest is not among these. A server downloads that of an image.
fn list_lacking(catalog: &Value, digests: &str) -> Vec<String> {
    let plugins = catalog["data"]["detailed"].as_array().into_iter().flatten();
    let is_lacking = |it: &&Value| {
        it["oci"] != true
            && it["sha256"]
                .as_str()
                .is_some_and(|it| !digests.contains(it))
    };
    let name = |it: &Value| {
        let [kind, name] = ["type", "name"].map(|field| it[field].as_str().unwrap_or_default());
        format!("{kind}/{name}")
    };
    plugins.filter(is_lacking).map(name).collect()
}
