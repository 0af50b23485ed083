//! Runs shell scripts in a container and checks that their whole output arrives.
//!
//! An exec stream can lose its end if the remote side closes first. So this module adds a last line
//! to each script's output and removes it again. Output without that line, or without an exit
//! status, is discarded.

use std::time::Duration;

use futures_util::future::OptionFuture;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::api::{AttachParams, AttachedProcess};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::client::{Cluster, call_within};
use baoctl_platform::{Error, Result, ensure, refused};

/// The deadline for opening a stream.
const OPEN: Duration = Duration::from_secs(20);
/// The deadline for a script with little output.
const SHORT: Duration = Duration::from_mins(1);
/// The longest pause in the output of a long script.
const IDLE: Duration = Duration::from_mins(2);
/// Time for the rest of the output after the exit status.
const DRAIN: Duration = Duration::from_secs(2);
/// Size of the buffer between the network and the reader.
const BUFFER: usize = 1 << 20;
/// Bytes of the error output that are kept.
const STDERR_LIMIT: usize = 8 << 10;

/// The exit code of a shell that does not find a program.
const NOT_FOUND: i32 = 127;
/// The beginning of the last line, which ends with the exit code.
const MARK: &[u8] = b"\nbaoctl-end ";
/// Length of the mark with three digits and a line feed.
const MARK_LENGTH: usize = MARK.len() + 4;

/// A shell in a running container.
#[derive(Debug, Clone)]
pub struct Shell {
    cluster: Cluster,
    pod: String,
    container: String,
}

/// The exit of a script whose whole output has arrived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScriptExit {
    /// Its exit code.
    pub code: i32,
    /// The end of its error output.
    pub stderr: String,
}

impl ScriptExit {
    /// Returns the last lines of the error output in one line.
    pub fn last_lines(&self) -> String {
        last_lines(&self.stderr, 5)
    }
}

/// Returns the last lines of an error output in one line.
pub(crate) fn last_lines(text: &str, count: usize) -> String {
    let lines = text.lines().map(str::trim);
    let lines: Vec<&str> = lines.filter(|it| !it.is_empty()).collect();
    if lines.is_empty() {
        return "it printed no reason".to_owned();
    }
    lines[lines.len().saturating_sub(count)..].join("; ")
}

impl Shell {
    /// Names a shell. It makes no call yet.
    pub fn new(cluster: &Cluster, pod: &str, container: &str) -> Self {
        Self {
            cluster: cluster.clone(),
            pod: pod.to_owned(),
            container: container.to_owned(),
        }
    }

    /// Returns the pod's name.
    pub fn pod(&self) -> &str {
        &self.pod
    }

    /// Runs `sh -c script sh args...` and returns its output.
    ///
    /// A non-zero exit is an error with the last lines of stderr.
    pub async fn run(&self, script: &str, args: &[&str]) -> Result<Vec<u8>> {
        self.run_with_input(script, args, b"").await
    }

    /// Runs a script with standard input.
    ///
    /// The script has to read it by length: not every API server can close the input.
    pub async fn run_with_input(
        &self,
        script: &str,
        args: &[&str],
        stdin: &[u8],
    ) -> Result<Vec<u8>> {
        let (exit, output) = self.run_to_exit(script, args, stdin).await?;
        self.check_exit(&exit)?;
        Ok(output)
    }

    /// Runs a script whose exit code is a result.
    pub async fn run_to_exit(
        &self,
        script: &str,
        args: &[&str],
        stdin: &[u8],
    ) -> Result<(ScriptExit, Vec<u8>)> {
        let mut output = Vec::new();
        let mut on_bytes = |_: &[u8]| {};
        let running = self.stream(script, args, stdin, &mut output, &mut on_bytes);
        Ok((self.await_exit(running).await?, output))
    }

    /// Gives a script or a program with little output its time to end.
    async fn await_exit<T>(&self, running: impl Future<Output = Result<T>>) -> Result<T> {
        let late = |_| self.broken(&format!("it did not end within {} s", SHORT.as_secs()));
        timeout(SHORT, Box::pin(running)).await.map_err(late)?
    }

    /// Returns an error unless the script ended with 0.
    pub fn check_exit(&self, exit: &ScriptExit) -> Result<()> {
        ensure!(
            exit.code == 0,
            "a script in pod {} failed with exit code {}: {}",
            self.pod,
            exit.code,
            exit.last_lines()
        );
        Ok(())
    }

    /// Runs a program without a shell; its output is discarded.
    pub async fn run_program(&self, command: &[&str]) -> Result<ScriptExit> {
        let command: Vec<String> = command.iter().map(|it| (*it).to_owned()).collect();
        let running = async {
            let mut process = self.start(&command, false).await?;
            let status = process.take_status();
            let mut stderr = Vec::new();
            if let Some(mut from) = AttachedProcess::stderr(&mut process) {
                // The exit code says whether it worked, the text only why not.
                let _ = from.read_to_end(&mut stderr).await;
            }
            let status = OptionFuture::from(status).await.flatten();
            let code = parse_status(status.as_ref()).map_err(|why| self.broken(&why))?;
            let stderr = String::from_utf8_lossy(&stderr).into_owned();
            Ok(ScriptExit { code, stderr })
        };
        self.await_exit(running).await
    }

    /// True if the container has a shell.
    pub async fn exists(&self) -> Result<bool> {
        let (exit, _) = self.run_to_exit("true", &[], b"").await?;
        Ok(exit.code != NOT_FOUND)
    }

    /// True if the container has a shell and these programs.
    pub async fn has_programs(&self, programs: &[&str]) -> Result<bool> {
        let script = "for it; do command -v \"$it\" >/dev/null || exit 1; done";
        let (exit, _) = self.run_to_exit(script, programs, b"").await?;
        Ok(exit.code == 0)
    }

    async fn start(&self, command: &[String], stdin: bool) -> Result<AttachedProcess> {
        let params = AttachParams::default()
            .container(self.container.clone())
            .stdin(stdin)
            .stdout(true)
            .stderr(true)
            .max_stdin_buf_size(BUFFER)
            .max_stdout_buf_size(BUFFER)
            .max_stderr_buf_size(BUFFER);
        let pods = self.cluster.api::<Pod>();
        let doing = format!("running a script in pod {} (pods/exec)", self.pod);
        let pod = self.cluster.pod_name(&self.pod).await?;
        call_within(&doing, OPEN, pods.exec(&pod, command, &params)).await
    }

    /// Runs a script and writes its output to `sink`; `on_bytes` sees each piece.
    ///
    /// After `Ok` the output in `sink` is complete, whatever the exit code. After an error it is
    /// not. A container without a shell gives the exit code 127.
    pub async fn stream(
        &self,
        script: &str,
        args: &[&str],
        stdin: &[u8],
        sink: &mut (dyn AsyncWrite + Unpin + Send),
        on_bytes: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<ScriptExit> {
        let command = command(script, args);
        let mut process = self.start(&command, !stdin.is_empty()).await?;
        let (Some(status), Some(mut out), Some(mut err)) = (
            process.take_status(),
            AttachedProcess::stdout(&mut process),
            AttachedProcess::stderr(&mut process),
        ) else {
            return Err(self.broken("the stream has no output"));
        };
        let mut writer = process.stdin();
        let feeding = async {
            if let Some(writer) = &mut writer {
                // If the script ends early, its exit code says so.
                let _ = writer.write_all(stdin).await;
                let _ = writer.flush().await;
            }
            std::future::pending::<()>().await;
        };
        tokio::pin!(status, feeding);

        let mut tail = OutputTail::default();
        let mut stderr = Vec::new();
        let mut status_seen = None;
        let (mut out_open, mut err_open) = (true, true);
        let (mut out_piece, mut err_piece) = (vec![0; 1 << 16], vec![0; 1 << 12]);
        while status_seen.is_none() || out_open || err_open {
            let limit = if status_seen.is_some() { DRAIN } else { IDLE };
            tokio::select! {
                biased;
                // The exit status and the mark tell the end of a stream from a failure.
                read = out.read(&mut out_piece), if out_open => match read {
                    Ok(0) | Err(_) => out_open = false,
                    Ok(length) => {
                        let piece = tail.push(&out_piece[..length]);
                        on_bytes(&piece);
                        sink.write_all(&piece).await.map_err(|error| {
                            refused!("cannot write the output of pod {}: {error}", self.pod)
                        })?;
                    }
                },
                read = err.read(&mut err_piece), if err_open => match read {
                    Ok(0) | Err(_) => err_open = false,
                    Ok(length) => keep_end(&mut stderr, &err_piece[..length]),
                },
                status = &mut status, if status_seen.is_none() => {
                    status_seen = Some(parse_status(status.as_ref()));
                }
                () = &mut feeding => {}
                () = sleep(limit) => {
                    if status_seen.is_some() {
                        break;
                    }
                    return Err(self.broken(&format!("it printed nothing for {} s", IDLE.as_secs())));
                }
            }
        }
        let exit = |code, stderr| Ok(ScriptExit { code, stderr });
        let stderr = String::from_utf8_lossy(&stderr).into_owned();
        let status = status_seen.ok_or_else(|| self.broken("it ended without an exit status"))?;
        match (status.map_err(|why| self.broken(&why))?, tail.exit_code()) {
            (code, Some(marked)) if code == marked => exit(code, stderr),
            // Some runtimes report a missing shell as a shell reports a missing program.
            (126 | NOT_FOUND, None) => exit(
                NOT_FOUND,
                format!("container {} has no shell", self.container),
            ),
            (code, _) => Err(self.broken(&format!(
                "its output is incomplete (exit code {code}): {}",
                ScriptExit { code, stderr }.last_lines()
            ))),
        }
    }

    fn broken(&self, why: &str) -> Error {
        Error::Cluster {
            doing: format!("running a script in pod {}", self.pod),
            why: why.to_owned(),
            status: None,
        }
    }
}

/// Returns the command that runs a script and prints the mark with its exit code.
pub(crate) fn command(script: &str, args: &[&str]) -> Vec<String> {
    let marked = format!(
        "(\n{script}\n); code=$?; printf '\\nbaoctl-end %03d\\n' \"$code\"; exit \"$code\""
    );
    let words = [&["sh", "-c", &marked, "sh"], args].concat();
    words.into_iter().map(str::to_owned).collect()
}

/// Adds to the error output and keeps the last bytes of it.
fn keep_end(stderr: &mut Vec<u8>, more: &[u8]) {
    stderr.extend_from_slice(more);
    let surplus = stderr.len().saturating_sub(STDERR_LIMIT);
    stderr.drain(..surplus);
}

/// Returns the exit code in a status; an error if it has none.
fn parse_status(status: Option<&Status>) -> std::result::Result<i32, String> {
    let status = status.ok_or("the stream ended without an exit status")?;
    if status.status.as_deref() == Some("Success") {
        return Ok(0);
    }
    let causes = status.details.iter().flat_map(|it| &it.causes).flatten();
    let code = causes
        .filter(|cause| cause.reason.as_deref() == Some("ExitCode"))
        .find_map(|cause| cause.message.as_deref()?.parse().ok());
    let message = status.message.clone().unwrap_or_default();
    let no_shell = ["executable file not found", "no such file or directory"];
    match code {
        Some(code) => Ok(code),
        None if no_shell.iter().any(|words| message.contains(words)) => Ok(NOT_FOUND),
        None => Err(without_script(&message)),
    }
}

/// Drops the query from a quoted address of the kubelet: it is the whole script, and hides the cause.
fn without_script(message: &str) -> String {
    let (start, query) = message.split_once("?command=").unwrap_or((message, ""));
    format!("{start}{}", query.trim_start_matches(|it| it != '"'))
}

/// The end of the output, held back because it may be the mark.
#[derive(Default)]
pub(crate) struct OutputTail {
    held: Vec<u8>,
}

impl OutputTail {
    /// Adds a piece; returns what is certainly not the mark.
    pub(crate) fn push(&mut self, piece: &[u8]) -> Vec<u8> {
        self.held.extend_from_slice(piece);
        let ready = self.held.len().saturating_sub(MARK_LENGTH);
        let kept = self.held.split_off(ready);
        std::mem::replace(&mut self.held, kept)
    }

    /// Returns the exit code in the mark; `None` if the stream is incomplete.
    pub(crate) fn exit_code(&self) -> Option<i32> {
        let digits = self.held.strip_prefix(MARK)?.strip_suffix(b"\n")?;
        std::str::from_utf8(digits).ok()?.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a script in this machine's shell; returns its output and exit code.
    fn locally(script: &str, args: &[&str]) -> (Vec<u8>, Option<i32>) {
        let command = command(script, args);
        let output = std::process::Command::new(&command[0])
            .args(&command[1..])
            .output()
            .unwrap();
        let mut tail = OutputTail::default();
        let mut out = Vec::new();
        for piece in output.stdout.chunks(5) {
            out.extend(tail.push(piece));
        }
        assert_eq!(output.status.code(), tail.exit_code());
        (out, tail.exit_code())
    }

    #[test]
    fn mark_at_the_end_of_script_output_is_removed() {
        assert_eq!(
            locally("printf '%s' \"$1\"", &["a b"]),
            (b"a b".to_vec(), Some(0))
        );
        assert_eq!(locally("echo x\nexit 44", &[]), (b"x\n".to_vec(), Some(44)));
        assert_eq!(
            locally("set -e\nfalse\necho no", &[]),
            (Vec::new(), Some(1))
        );
    }

    #[test]
    fn incomplete_output_has_no_exit_code() {
        let mut tail = OutputTail::default();
        tail.push(b"entries\nbaoctl-end 00");
        assert_eq!(tail.exit_code(), None);
        tail.push(b"0\n");
        assert_eq!(tail.exit_code(), Some(0));
    }

    fn status(json: serde_json::Value) -> std::result::Result<i32, String> {
        parse_status(Some(&serde_json::from_value(json).unwrap()))
    }

    #[test]
    fn exec_status_is_converted_to_exit_code() {
        assert_eq!(status(serde_json::json!({"status": "Success"})), Ok(0));
        assert_eq!(
            status(
                serde_json::json!({"status": "Failure", "reason": "NonZeroExitCode",
                "message": "command terminated with exit code 3",
                "details": {"causes": [{"reason": "ExitCode", "message": "3"}]}})
            ),
            Ok(3)
        );
        assert_eq!(
            status(
                serde_json::json!({"status": "Failure", "reason": "InternalError",
                "message": "OCI runtime exec failed: exec: \"sh\": executable file not found in $PATH"})
            ),
            Ok(NOT_FOUND)
        );
        assert!(parse_status(None).is_err());
    }

    #[test]
    fn kubelet_that_is_down_is_named_without_the_script() {
        let failed = |message| status(serde_json::json!({"status": "Failure", "message": message}));
        assert_eq!(
            failed(r#"Post "https://node/exec/pod?command=sh&command=%22x%22": refused"#),
            Err(r#"Post "https://node/exec/pod": refused"#.to_owned())
        );
        assert_eq!(failed("no pod"), Err("no pod".to_owned()));
    }
}
