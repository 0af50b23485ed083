//! The environment variables of `bao` and `vault`.

/// Returns name and value of `BAO_NAME`, or else of `VAULT_NAME`. An empty one is not set.
pub fn read_variable(name: &str) -> Option<(String, String)> {
    ["BAO", "VAULT"].iter().find_map(|prefix| {
        let name = format!("{prefix}_{name}");
        let value = std::env::var(&name).ok().filter(|it| !it.is_empty())?;
        Some((name, value))
    })
}
