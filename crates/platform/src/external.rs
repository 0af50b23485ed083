//! A source on an external storage, such as a database, which only its own program reaches.

use itertools::Itertools;
use regex::Regex;
use zeroize::Zeroizing;

use super::config::{find_storage, hcl::Object, quote};
use super::migration::find_missing_backend;
use super::{Error, Result};
use baoctl_storage::SourceState;

/// The directory of the last copy, in the work directory of the script.
pub const FILES: &str = "files";
/// The file beside it with the result of the last count.
pub const ROWS: &str = "rows";
/// The forms in which database drivers repeat a connection string in their errors.
const CREDENTIALS: &str = r"cannot parse `.*|[^\s/]*:\S*@|(?i:password|token)=\S+";

/// Work on an external storage. Each manifest makes a copy, which an archive then reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StorageTask {
    /// Copies it. A live one must have no migration lock, and a sealed one has it afterwards.
    Copy(SourceState),
    /// Sets the migration lock, the only entry that baoctl writes there.
    Lock,
    /// Removes the migration lock.
    Unlock,
    /// Counts the rows of a table in PostgreSQL, and changes nothing.
    CountRows,
}

/// The entries in a table of PostgreSQL, as the database itself counts them.
#[derive(Debug, PartialEq, Eq)]
pub struct RowCount {
    /// The number of rows, without the locks that no copy has.
    pub rows: u64,
    /// The keys of the first rows that the server may not list.
    pub doubtful: Vec<String>,
}

impl RowCount {
    /// Reads the output of [`StorageTask::CountRows`].
    pub fn parse(output: &[u8]) -> Result<Self> {
        let decode = |name| Some(String::from_utf8_lossy(&hex::decode(name).ok()?).into_owned());
        let output = String::from_utf8_lossy(output);
        let parse = || {
            let line = output.lines().find_map(|it| it.strip_prefix("rows="))?;
            let (rows, names) = line.split_once(':')?;
            Some(Self {
                rows: rows.parse().ok()?,
                doubtful: names
                    .split_terminator(',')
                    .map(decode)
                    .collect::<Option<_>>()?,
            })
        };
        parse().ok_or_else(|| Error::Refused("the count of the rows has no result".to_owned()))
    }
}

impl StorageTask {
    /// Returns the input of a shell that does it. That has the credentials of `config`.
    pub fn script(self, config: &str, program: &str, work: &str) -> Result<Zeroizing<String>> {
        let task = match self {
            Self::Copy(SourceState::Live) => "copy",
            Self::Copy(SourceState::Sealed) => "copy_locked",
            Self::Lock => "lock",
            Self::Unlock => "unlock",
            Self::CountRows => "count_rows",
        };
        let body = Object::parse(config)?;
        let storage = find_storage(&body)?;
        let write = |(name, value)| format!("{name} = {}\n", quote(value));
        let mut options: String = storage.object.texts().map(write).collect();
        if storage.kind() == "postgresql" && !storage.object.has_item("max_idle_connections") {
            // With the default of two, the ten workers of a copy log in again and again.
            options += "max_idle_connections = 16\n";
        }
        let others = storage.object.texts().filter(|it| it.0 != "max_parallel");
        let narrow: String = others
            .map(write)
            .chain(["max_parallel = 2\n".to_owned()])
            .collect();
        let [stanza, narrow] =
            [options, narrow].map(|it| format!("storage_source {:?} {{\n{it}}}", storage.kind()));
        let [url, table] =
            ["connection_url", "table"].map(|it| storage.object.text(it).unwrap_or(""));
        let table = table.replace('"', "\"\"");
        let [stanza, narrow, program, work, url, table] =
            [&stanza, &narrow, program, work, url, &table].map(baoctl_core::model::quote);
        // A shell starts no part of a block that has not arrived whole.
        Ok(Zeroizing::new(format!(
            "{{\ntask={task} program={program} work={work} config={stanza} narrow={narrow}\n\
             url={url} table={table}\n{}{}}} </dev/null 2>&1\n",
            include_str!("count_rows.sh"),
            include_str!("external.sh")
        )))
    }
}

/// Returns an option of a configuration's storage stanza, if it is set.
pub fn read_option(config: &str, name: &str) -> Result<Option<String>> {
    let body = Object::parse(config)?;
    Ok(find_storage(&body)?.object.text(name).map(str::to_owned))
}

/// Refuses the output of a script that has not succeeded. `place` says where it ran.
pub fn check_output(output: &[u8], place: &str) -> Result<()> {
    let output = String::from_utf8_lossy(output);
    if output.lines().any(|it| it == "done") {
        return Ok(());
    }
    if let Some(error) = find_missing_backend(&output) {
        return Err(error);
    }
    let hidden = Regex::new(CREDENTIALS).map(|it| it.replace_all(&output, "(hidden)"));
    let hidden = hidden.unwrap_or_default();
    let mut lines = hidden.lines().map(str::trim).filter(|it| *it != "waiting");
    Err(Error::Refused(format!(
        "the work on the source's storage failed, in {place}: {} See `baoctl docs other-storages`",
        lines.join(" ")
    )))
}

/// Refuses any task in a command that changes nothing.
pub fn check_may_change(observe_only: bool) -> Result<()> {
    if !observe_only {
        return Ok(());
    }
    let why = "the storage was not read: a copy sets its migration lock for a moment";
    Err(Error::NotInDryRun(why.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_has_the_cause_and_no_credential() {
        for line in [
            "refused: cannot parse `host=db password='a s3cret'`: invalid",
            "refused: postgres://bao:s3cret@db/bao",
            "refused: bao:p@s3cret@tcp(db:3306)",
            "refused: host=db Password=s3cret",
        ] {
            let error = check_output(line.as_bytes(), "a pod")
                .unwrap_err()
                .to_string();
            assert!(
                error.contains("refused") && !error.contains("s3cret"),
                "{error}"
            );
        }
    }

    #[test]
    fn count_has_the_rows_and_the_decoded_names() {
        let found = RowCount::parse(b"waiting\nrows=7:615c622f63,64\ndone\n").unwrap();
        assert_eq!(
            (found.rows, found.doubtful.join(" ")),
            (7, r"a\b/c d".to_owned())
        );
        assert!(RowCount::parse(b"rows=7:\n").unwrap().doubtful.is_empty());
        assert!(RowCount::parse(b"done\n").is_err());
    }

    #[test]
    fn output_that_breaks_off_is_a_failure() {
        assert!(check_output(b"waiting\n", "a pod").is_err());
        assert!(check_output(b"waiting\ndone\n", "a pod").is_ok());
    }
}
