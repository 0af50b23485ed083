//! Calls the program `helm`. Generated values go to its standard input, never into a file or an
//! argument.

use std::ffi::OsStr;
use std::fmt;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tempfile::{NamedTempFile, TempPath};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::sync::OnceCell;
use tokio::time::timeout;

use super::post_render::PostRenderer;
use crate::Options;
use crate::api::exec::last_lines;
use baoctl_core::files::file_error;
use baoctl_core::journal::Armed;
use baoctl_core::model::quote;
use baoctl_platform::{Error, Result, bail, refused};

/// The variable with the path of `helm`, if that is not in the PATH.
const PROGRAM: &str = "BAOCTL_HELM";
/// Keeps the values in force, on top of the chart's own.
const REUSE_VALUES: &str = "--reset-then-reuse-values";
/// The deadline for a query.
const QUERY_TIMEOUT: Duration = Duration::from_mins(1);
/// The deadline for an upgrade with its hooks.
const UPGRADE_TIMEOUT: Duration = Duration::from_mins(5);
/// Lets helm 4 patch as helm 3 does.
///
/// Its server-side apply stops at fields of the injector, of Flux and of scaling. Forced, it would
/// share every field with Flux, which then could no longer remove one.
const CLIENT_SIDE: &str = "--server-side=false";
/// Removes no revision: a rollback needs the one from before the run.
const KEEP_HISTORY: &str = "--history-max=0";

/// The description of the revisions that baoctl makes.
const OURS: &str = "Upgrade by baoctl";
/// The beginning of the description of a rollback.
const ROLLBACK: &str = "Rollback to ";

/// The program `helm` for one release.
#[derive(Debug, Clone)]
pub struct Helm {
    program: PathBuf,
    kubeconfig: Option<PathBuf>,
    context: String,
    /// The namespace with helm's record of the release.
    namespace: String,
    release: String,
    /// True from helm 4 on, once that is known.
    is_helm_4: OnceCell<bool>,
}

/// One revision of the release.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Revision {
    /// Its number.
    #[serde(rename = "revision")]
    pub number: u64,
    /// `deployed`, `superseded`, `failed`, `pending-upgrade` and others.
    pub status: String,
    /// `Rollback to 1`, for example.
    #[serde(default)]
    pub description: String,
}

/// The revisions of a release, oldest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History(Vec<Revision>);

impl History {
    pub fn new(mut revisions: Vec<Revision>) -> Self {
        revisions.sort_by_key(|it| it.number);
        Self(revisions)
    }

    /// Lists the numbers of the later revisions.
    pub fn after(&self, revision: u64) -> Vec<u64> {
        let numbers = self.0.iter().map(|it| it.number);
        numbers.filter(|it| *it > revision).collect()
    }

    /// Lists the numbers of the revisions that are or were in force.
    pub(crate) fn list_applied(&self) -> Vec<u64> {
        let is_applied = |it: &&Revision| ["deployed", "superseded"].contains(&&*it.status);
        self.0
            .iter()
            .filter(is_applied)
            .map(|it| it.number)
            .collect()
    }

    /// True if baoctl has made one of them.
    pub(crate) fn has_ours(&self) -> bool {
        self.0.iter().any(|it| it.description == OURS)
    }

    /// Returns the last installation or upgrade by another tool that took effect.
    pub(crate) fn find_last_of_other(&self) -> Option<u64> {
        let applied = self.list_applied();
        let others = self
            .0
            .iter()
            .filter(|it| it.description != OURS && !it.description.starts_with(ROLLBACK));
        others.map(|it| it.number).rfind(|it| applied.contains(it))
    }

    /// Returns the number of the revision in force.
    pub(crate) fn deployed(&self) -> Option<u64> {
        let deployed = self.0.iter().rev().find(|it| it.status == "deployed");
        deployed.map(|it| it.number)
    }

    /// Refuses a revision that `helm` or Flux has removed.
    pub(crate) fn check_has(&self, revision: &str) -> Result<()> {
        if self.0.iter().any(|it| it.number.to_string() == revision) {
            return Ok(());
        }
        bail!(
            "helm no longer has revision {revision}, the release before the run, and the run has no copy: `helm` keeps the last 10, and Flux \
             the last 5 (`maxHistory`). `baoctl docs roll-back-by-hand` says how to return without it"
        )
    }

    /// Returns the revision of an operation that has not ended.
    pub fn pending(&self) -> Option<&Revision> {
        self.0.last().filter(|it| it.status.starts_with("pending-"))
    }

    /// True if the last revision is in force: no upgrade has failed or is running.
    pub(crate) fn is_settled(&self) -> bool {
        self.0.last().is_some_and(|it| it.status == "deployed")
    }

    /// True if the revision in force has the contents of an earlier one.
    pub(crate) fn has_content_of(&self, revision: u64) -> bool {
        let Some(mut at) = self.0.last().filter(|it| it.status == "deployed") else {
            return false;
        };
        loop {
            if at.number == revision {
                return true;
            }
            let to = at.description.strip_prefix(ROLLBACK);
            let Some(to) = to.and_then(|it| it.trim().parse::<u64>().ok()) else {
                return false;
            };
            if to == revision {
                return true;
            }
            match self.0.iter().find(|it| it.number == to && to < at.number) {
                Some(earlier) => at = earlier,
                None => return false,
            }
        }
    }
}

/// A chart's name and version.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Chart {
    /// Its name, for example `openbao`.
    #[serde(rename = "chart")]
    pub name: String,
    /// Its version.
    pub version: String,
}

impl Chart {
    /// Returns it without the digest or commit that Flux adds to a version.
    pub(crate) fn without_digest(&self) -> Self {
        let is_digest = |text: &str| text.len() == 12 && hex::decode(text).is_ok();
        let parts = self.version.split_once('+').filter(|it| is_digest(it.1));
        Self {
            name: self.name.clone(),
            version: parts.map_or(&*self.version, |it| it.0).to_owned(),
        }
    }
}

/// The result of an upgrade's dry run.
#[derive(Debug, Clone)]
pub struct Rendered {
    /// Its chart.
    pub chart: Chart,
    /// Its objects.
    pub(crate) objects: Vec<Value>,
    /// The objects that it creates before and after them.
    pub(crate) hooks: Vec<Value>,
}

/// The values of an upgrade.
#[derive(Debug)]
pub enum Values {
    /// Generated values. They may contain secrets and go to the standard input.
    Generated(Value),
    /// The user's own file.
    Own(PathBuf),
    /// All values of the release: those in force do not count.
    Whole(Value),
}

impl Values {
    const fn reuse_flag(&self) -> &'static str {
        match self {
            Self::Whole(_) => "--reset-values",
            _ => REUSE_VALUES,
        }
    }

    /// Returns the argument of `-f` and the text for the standard input.
    fn input(&self) -> (&OsStr, Option<String>) {
        match self {
            Self::Generated(values) | Self::Whole(values) => {
                (OsStr::new("-"), Some(values.to_string()))
            }
            Self::Own(path) => (path.as_os_str(), None),
        }
    }
}

/// The chart of an upgrade.
#[derive(Debug)]
pub enum ChartSource {
    /// A directory, `repo/name` or `oci://...`.
    Named(String),
    /// The installed chart, packed.
    Installed(Vec<u8>),
}

impl fmt::Display for ChartSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Named(name) => name,
            Self::Installed(_) => "<installed chart>",
        })
    }
}

/// An upgrade of the release to other values.
#[derive(Debug)]
pub struct Upgrade {
    pub chart: ChartSource,
    /// The chart's version.
    pub version: String,
    /// The values that change.
    pub values: Values,
    /// The patches of a `HelmRelease`.
    pub(crate) patches: Vec<Value>,
}

impl Helm {
    /// Makes no call yet. `namespace` has helm's record of the release.
    pub fn new(options: &Options, context: &str, namespace: String) -> Self {
        Self {
            program: std::env::var_os(PROGRAM).map_or_else(|| "helm".into(), PathBuf::from),
            kubeconfig: options.kubeconfig.clone(),
            context: context.to_owned(),
            namespace,
            release: options.release.clone(),
            is_helm_4: OnceCell::new(),
        }
    }

    /// Returns the namespace with helm's record of the release.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the release's revisions.
    pub async fn history(&self) -> Result<History> {
        let revisions = self.query("history", &["--max", "256"]).await?;
        Ok(History::new(revisions))
    }

    /// Returns the objects of a revision.
    pub(crate) async fn objects(&self, revision: u64) -> Result<Vec<Value>> {
        let name = "get manifest";
        let mut command = self.command(name);
        command.arg(format!("--revision={revision}"));
        let output = self.run(name, command, None, QUERY_TIMEOUT).await?;
        parse_manifest(&String::from_utf8_lossy(&output))
    }

    async fn is_helm_4(&self) -> Result<bool> {
        let ask = async || {
            let mut command = Command::new(&self.program);
            command.args(["version", "--short"]);
            let version = self.run("version", command, None, QUERY_TIMEOUT).await?;
            Ok(!version.starts_with(b"v3.") && !version.starts_with(b"3."))
        };
        self.is_helm_4.get_or_try_init(ask).await.copied()
    }

    /// Returns the chart of a revision. Without one, helm would take the last, even if that has failed.
    pub async fn chart(&self, revision: u64) -> Result<Chart> {
        self.query("get metadata", &[&format!("--revision={revision}")])
            .await
    }

    /// Returns the values of a revision, with the chart's defaults.
    pub async fn values(&self, revision: u64) -> Result<Value> {
        self.query("get values", &[&format!("--revision={revision}"), "--all"])
            .await
    }

    /// Returns the values of a revision: the user's own, and those with the chart's defaults.
    pub(crate) async fn values_at(&self, revision: &str) -> Result<(Value, Value)> {
        let revision = format!("--revision={revision}");
        let own: Option<Value> = self.query("get values", &[&revision]).await?;
        let all = self.query("get values", &[&revision, "--all"]).await?;
        Ok((own.unwrap_or_else(|| serde_json::json!({})), all))
    }

    /// Runs the upgrade as a dry run on the server.
    pub async fn dry_run(&self, upgrade: &Upgrade) -> Result<Rendered> {
        let name = "upgrade --dry-run=server";
        let answer: Value = parse(name, &self.run_upgrade(name, upgrade).await?)?;
        let chart = &answer["chart"]["metadata"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mut hooks = Vec::new();
        for hook in answer["hooks"].as_array().into_iter().flatten() {
            let mut events = hook["events"].as_array().into_iter().flatten();
            if events.any(|it| it == "pre-upgrade" || it == "post-upgrade") {
                hooks.extend(parse_manifest(&text(&hook["manifest"]))?);
            }
        }
        Ok(Rendered {
            hooks,
            chart: Chart {
                name: text(&chart["name"]),
                version: text(&chart["version"]),
            },
            objects: parse_manifest(&text(&answer["manifest"]))?,
        })
    }

    /// Upgrades the release, after a [`Self::dry_run`] of the same upgrade.
    pub async fn upgrade(&self, upgrade: &Upgrade, _: &Armed) -> Result<()> {
        self.run_upgrade("upgrade", upgrade).await.map(drop)
    }

    async fn run_upgrade(&self, name: &str, upgrade: &Upgrade) -> Result<Vec<u8>> {
        let (file, stdin) = upgrade.values.input();
        let reuse = upgrade.values.reuse_flag();
        let packed;
        let chart = match &upgrade.chart {
            ChartSource::Named(name) => OsStr::new(name),
            ChartSource::Installed(chart) => {
                packed = write_temporary(chart)?;
                packed.as_os_str()
            }
        };
        let patches = PostRenderer::create(&upgrade.patches)?;
        let mut command = self.changing_command(name).await?;
        command
            .arg(chart)
            .args(["--version", &upgrade.version, reuse, "--output=json", "-f"])
            .arg(file);
        // The dry run has validated these objects. Again, that would be over half of helm's time.
        command.args((name == "upgrade").then_some("--disable-openapi-validation"));
        command.args(["--description", OURS]);
        if let Some(patches) = &patches {
            patches.add_to(&mut command, self.is_helm_4().await?);
        }
        self.run(name, command, stdin, UPGRADE_TIMEOUT).await
    }

    /// Rolls the release back to an earlier revision.
    pub async fn rollback(&self, revision: u64, _: &Armed) -> Result<()> {
        let mut command = self.changing_command("rollback").await?;
        command.arg(revision.to_string());
        self.run("rollback", command, None, UPGRADE_TIMEOUT).await?;
        Ok(())
    }

    /// Returns the command line of a rollback.
    pub(crate) fn rollback_command(&self, revision: &str) -> String {
        let (revision, flags) = (quote(revision), self.describe_flags(true));
        format!("helm rollback {} {revision} {flags}", self.release)
    }

    /// Returns the last flags of a command line.
    fn describe_flags(&self, changes: bool) -> String {
        let mut flags = Vec::new();
        if changes && self.is_helm_4.get() == Some(&true) {
            flags.push(CLIENT_SIDE.to_owned());
        }
        if let Some(path) = &self.kubeconfig {
            flags.push(format!("--kubeconfig {}", quote(&path.to_string_lossy())));
        }
        flags.push(format!("--kube-context {}", quote(&self.context)));
        flags.push(format!("-n {}", self.namespace));
        flags.join(" ")
    }

    /// Returns the manual step that replaces a failed [`Self::rollback`].
    pub(crate) async fn describe_manual_rollback(&self, revision: &str) -> String {
        let hint = match self.is_helm_4().await {
            Ok(_) => String::new(),
            Err(_) => format!(" (helm 4 needs {CLIENT_SIDE})"),
        };
        let command = self.rollback_command(revision);
        format!("run `{command}`{hint} before the next `helm upgrade` or migration")
    }

    /// Returns the upgrade's command line.
    pub(crate) fn upgrade_command(&self, upgrade: &Upgrade) -> String {
        let values = match &upgrade.values {
            Values::Generated(_) | Values::Whole(_) => "<generated values>".into(),
            Values::Own(path) => path.to_string_lossy(),
        };
        let patches = if upgrade.patches.is_empty() {
            ""
        } else {
            " --post-renderer <patches of the HelmRelease>"
        };
        format!(
            "helm upgrade {} {} --version {} {} -f {values}{patches} {}",
            self.release,
            upgrade.chart,
            upgrade.version,
            upgrade.values.reuse_flag(),
            self.describe_flags(true)
        )
    }

    /// Returns the operator's own upgrade, with one more file of values.
    pub(crate) fn deploy_command(&self, chart: &Chart, file: &Path) -> String {
        let (release, version) = (&self.release, quote(&chart.version));
        let (file, flags) = (quote(&file.to_string_lossy()), self.describe_flags(true));
        format!("helm upgrade {release} CHART --version {version} -f YOUR-VALUES -f {file} {flags}")
    }

    /// Returns the command line that lists the release's revisions.
    pub(crate) fn history_command(&self) -> String {
        let flags = self.describe_flags(false);
        format!("helm history {} {flags}", self.release)
    }

    /// Returns the command that prints the own values of a revision, by default of the one in force.
    pub(crate) fn values_command(&self, revision: Option<u64>) -> String {
        let (release, flags) = (&self.release, self.describe_flags(false));
        let revision = revision.map_or_else(String::new, |it| format!(" --revision {it}"));
        format!("helm get values {release}{revision} -o yaml {flags}")
    }

    async fn query<T: DeserializeOwned>(&self, name: &str, options: &[&str]) -> Result<T> {
        let mut command = self.command(name);
        command.args(options).args(["-o", "json"]);
        parse(name, &self.run(name, command, None, QUERY_TIMEOUT).await?)
    }

    /// Builds `helm NAME RELEASE` for the release's cluster and namespace.
    fn command(&self, name: &str) -> Command {
        let mut command = Command::new(&self.program);
        // Fewer garbage collections save a quarter of its time.
        command.env("GOGC", std::env::var_os("GOGC").unwrap_or("400".into()));
        command.args(name.split(' ')).arg(&self.release);
        command.args(["--kube-context", &self.context, "-n", &self.namespace]);
        if let Some(path) = &self.kubeconfig {
            command.arg("--kubeconfig").arg(path);
        }
        command
    }

    /// Builds an upgrade, its dry run or a rollback: all have the same flags.
    async fn changing_command(&self, name: &str) -> Result<Command> {
        let mut command = self.command(name);
        command
            .arg(KEEP_HISTORY)
            .args(self.is_helm_4().await?.then_some(CLIENT_SIDE));
        Ok(command)
    }

    /// Runs a command and returns its output. `name` stands for it in errors.
    async fn run(
        &self,
        name: &str,
        mut command: Command,
        stdin: Option<String>,
        deadline: Duration,
    ) -> Result<Vec<u8>> {
        command
            .stdin(stdin.as_ref().map_or_else(Stdio::null, |_| Stdio::piped()))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Ctrl-C is for baoctl: helm would leave the release half changed.
            .process_group(0)
            .kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| match error.kind() {
            ErrorKind::NotFound => Error::MissingProgram {
                program: self.program.display().to_string(),
                why: format!("install helm 3.14 or later, or name it with {PROGRAM}"),
            },
            _ => file_error("run", &self.program)(error).into(),
        })?;
        let input = child.stdin.take().zip(stdin);
        let run = async {
            if let Some((mut pipe, text)) = input {
                // If it ends without reading this, it says why itself.
                let _ = pipe.write_all(text.as_bytes()).await;
            }
            child.wait_with_output().await
        };
        let late = |_| refused!("`helm {name}` did not end within {} s", deadline.as_secs());
        let output = timeout(deadline, run).await.map_err(late)?;
        let output = output.map_err(file_error("run", &self.program))?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        let why = last_lines(&String::from_utf8_lossy(&output.stderr), 3);
        let hint = if why.contains("release: not found") {
            "; its record is not in this namespace. If Flux keeps it in another one, baoctl needs the permission to list \
             HelmReleases in all namespaces (see `baoctl docs rbac`). If it is in ConfigMaps or a database, set HELM_DRIVER; \
             else use --driver manual"
        } else {
            ""
        };
        bail!("`helm {name}` failed: {why}{hint}")
    }
}

/// Writes a private file that exists as long as the returned path.
fn write_temporary(content: &[u8]) -> Result<TempPath> {
    let file = NamedTempFile::new().and_then(|mut file| {
        file.write_all(content)?;
        Ok(file.into_temp_path())
    });
    Ok(file.map_err(file_error("write a file in", &std::env::temp_dir()))?)
}

fn parse<T: DeserializeOwned>(name: &str, output: &[u8]) -> Result<T> {
    serde_json::from_slice(output).map_err(|error| {
        // The parser's message may quote a value.
        let (line, column) = (error.line(), error.column());
        refused!("cannot parse the output of `helm {name}` (line {line} column {column})")
    })
}

/// Parses the objects of a manifest as `helm` does: `0440` is octal, and a key may be repeated.
pub(super) fn parse_manifest(manifest: &str) -> Result<Vec<Value>> {
    let options = serde_saphyr::options! {
        legacy_octal_numbers: true,
        duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins,
    };
    let all: Vec<Value> = serde_saphyr::from_multiple_with_options(manifest, options)
        .map_err(|_| refused!("cannot parse the YAML that `helm` renders from the chart"))?;
    Ok(all.into_iter().filter(Value::is_object).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn helm() -> Helm {
        Helm {
            program: "/nonexistent/helm".into(),
            kubeconfig: None,
            context: "context".to_owned(),
            namespace: "openbao".to_owned(),
            release: "openbao".to_owned(),
            is_helm_4: OnceCell::new(),
        }
    }

    fn history(entries: &[(u64, &str, &str)]) -> History {
        History(
            entries
                .iter()
                .map(|(revision, status, description)| Revision {
                    number: *revision,
                    status: (*status).to_owned(),
                    description: (*description).to_owned(),
                })
                .collect(),
        )
    }

    #[test]
    fn interrupted_upgrade_is_pending() {
        let dead = history(&[(1, "deployed", ""), (2, "pending-upgrade", "")]);
        assert_eq!(dead.pending().unwrap().number, 2);
        assert_eq!(dead.deployed(), Some(1));
        assert!(!dead.is_settled());
        assert!(!dead.has_content_of(1));
    }

    #[test]
    fn rollback_has_content_of_its_target() {
        let back = history(&[
            (1, "superseded", "Install complete"),
            (2, "superseded", "Upgrade complete"),
            (3, "superseded", "Rollback to 1"),
            (4, "deployed", "Rollback to 3"),
        ]);
        assert!(back.has_content_of(4) && back.has_content_of(3) && back.has_content_of(1));
        assert!(!back.has_content_of(2));
    }

    #[test]
    fn removed_revision_cannot_be_returned_to() {
        let kept = history(&[(3, "superseded", ""), (4, "deployed", "")]);
        assert!(kept.check_has("3").is_ok());
        let error = kept.check_has("2").unwrap_err().to_string();
        assert!(error.contains("no longer has revision 2"), "{error}");
    }

    #[test]
    fn manifest_is_read_as_helm_reads_it() {
        let manifest = "---\n# Source: a\n---\nmode: 0440\ntext: \"0440\"\n---\nname: a\nname: b\n";
        let expected = serde_json::json!([{"mode": 288, "text": "0440"}, {"name": "b"}]);
        assert_eq!(Value::from(parse_manifest(manifest).unwrap()), expected);
    }

    #[test]
    fn digest_of_flux_is_no_part_of_a_chart_version() {
        let chart = |version: &str| Chart {
            name: "openbao".to_owned(),
            version: version.to_owned(),
        };
        assert_eq!(
            chart("0.29.2+0123456789ab").without_digest(),
            chart("0.29.2")
        );
        assert_eq!(chart("0.29.2+up1").without_digest(), chart("0.29.2+up1"));
    }

    #[test]
    fn generated_values_go_to_standard_input_only() {
        let values = Values::Generated(serde_json::json!({"a": "secret"}));
        let input = (OsStr::new("-"), Some(r#"{"a":"secret"}"#.to_owned()));
        assert_eq!(values.input(), input);
        let upgrade = Upgrade {
            chart: ChartSource::Named("repo/openbao".to_owned()),
            version: "0.29.2".to_owned(),
            values,
            patches: Vec::new(),
        };
        let command = helm().upgrade_command(&upgrade);
        assert!(command.contains("-f <generated values>"), "{command}");
    }

    /// Ctrl-C reaches the process group of the terminal.
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn helm_has_its_own_process_group() {
        let work = tempfile::tempdir().unwrap();
        let script = "read -r pid _ _ _ group _ < /proc/self/stat; echo $pid $group";
        let program = work.path().join("script");
        std::fs::write(&program, script).unwrap();
        let helm = Helm {
            program: "sh".into(),
            ..helm()
        };
        let name = program.display().to_string();
        let output = helm
            .run(&name, helm.command(&name), None, QUERY_TIMEOUT)
            .await;
        let output = String::from_utf8(output.unwrap()).unwrap();
        let (pid, group) = output.trim().split_once(' ').unwrap();
        assert_eq!(pid, group);
    }

    #[tokio::test]
    async fn missing_program_is_named() {
        let error = helm().history().await.unwrap_err();
        assert!(matches!(error, Error::MissingProgram { .. }), "{error}");
    }
}
