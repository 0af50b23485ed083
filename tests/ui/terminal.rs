//! Output and questions at a terminal, read through a pseudo-terminal.
//!
//! [`child`] plays a run in its own process, which the other tests start at the far end of the terminal.

use std::io::{Read, Write};
use std::num::NonZeroU16;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use portable_pty::{CommandBuilder, PtySize, native_pty_system};

const SCENE: &str = "BAOCTL_TEST_SCENE";

/// Plays a scene for the other tests; passes when it is run alone.
#[test]
fn child() {
    if let Ok(scene) = std::env::var(SCENE) {
        crate::scene::play(&scene);
    }
}

/// Longest time until something appears on a busy machine.
const LIMIT: Duration = Duration::from_mins(5);

/// A program at a terminal, whose output is shown line by line.
///
/// A screen that lasts a moment is seen even if this process does not run then.
struct Session {
    parser: vt100::Parser,
    raw: Arc<Mutex<Vec<u8>>>,
    /// Bytes of `raw` that the screen shows.
    shown: usize,
    writer: Box<dyn Write + Send>,
    child: Box<dyn portable_pty::Child + Send + Sync>,
    // Dropping it hangs up.
    master: Box<dyn portable_pty::MasterPty + Send>,
}

impl Session {
    fn start(scene: &str, columns: u16, env: &[(&str, &str)]) -> Self {
        let size = PtySize {
            rows: 200,
            cols: columns,
            pixel_width: 0,
            pixel_height: 0,
        };
        let pair = native_pty_system().openpty(size).unwrap();
        let mut command = CommandBuilder::new(std::env::current_exe().unwrap());
        command.args(["--exact", "terminal::child", "--nocapture", "-q"]);
        for name in [
            "NO_COLOR",
            "CLICOLOR",
            "CLICOLOR_FORCE",
            "LC_ALL",
            "LC_CTYPE",
        ] {
            command.env_remove(name);
        }
        command.env("TERM", "xterm-256color");
        command.env("LANG", "C.UTF-8");
        command.env(SCENE, scene);
        for (name, value) in env {
            command.env(name, value);
        }
        let child = pair.slave.spawn_command(command).unwrap();
        drop(pair.slave);
        let parser = vt100::Parser::new(
            NonZeroU16::new(200).unwrap(),
            NonZeroU16::new(columns).unwrap(),
            0,
        );
        let raw = Arc::new(Mutex::new(Vec::new()));
        let mut reader = pair.master.try_clone_reader().unwrap();
        std::thread::spawn({
            let raw = Arc::clone(&raw);
            move || {
                let mut buffer = [0; 4096];
                while let Ok(count @ 1..) = reader.read(&mut buffer) {
                    raw.lock().unwrap().extend_from_slice(&buffer[..count]);
                }
            }
        });
        Self {
            parser,
            raw,
            shown: 0,
            writer: pair.master.take_writer().unwrap(),
            child,
            master: pair.master,
        }
    }

    fn screen(&self) -> String {
        let contents = self.parser.screen().contents();
        contents
            .lines()
            .map(str::trim_end)
            .collect::<Vec<_>>()
            .join("\n")
    }

    fn raw(&self) -> String {
        String::from_utf8_lossy(&self.raw.lock().unwrap()).into_owned()
    }

    /// Shows the output up to the end of a line. Returns false if there is none.
    fn show_next_line(&mut self) -> bool {
        let raw = self.raw.lock().unwrap();
        let rest = &raw[self.shown..];
        let end = rest.iter().position(|byte| *byte == b'\n');
        let length = end.map_or(rest.len(), |end| end + 1);
        self.parser.process(&rest[..length]);
        self.shown += length;
        length > 0
    }

    /// Waits until the screen shows `text`, and returns the screen.
    fn expect(&mut self, text: &str) -> String {
        self.expect_at_once(&[text])
    }

    /// Waits until the screen shows all of `texts`. While it is drawn it may show some of them.
    fn expect_at_once(&mut self, texts: &[&str]) -> String {
        let deadline = Instant::now() + LIMIT;
        loop {
            let screen = self.screen();
            if texts.iter().all(|text| screen.contains(text)) {
                return screen;
            }
            if self.show_next_line() {
                continue;
            }
            assert!(
                Instant::now() < deadline,
                "{texts:?} did not appear together in:\n{screen}"
            );
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    fn type_in(&mut self, text: &str) {
        self.writer.write_all(text.as_bytes()).unwrap();
        self.writer.flush().unwrap();
    }

    /// Waits for the end and returns the last screen.
    fn end(mut self) -> (String, String) {
        let screen = self.expect("THE END");
        let status = self.child.wait().unwrap();
        assert!(status.success(), "{status:?}:\n{screen}");
        if let Ok(directory) = std::env::var("BAOCTL_TEST_SCREENS") {
            let name = std::thread::current().name().unwrap_or("screen").to_owned();
            std::fs::write(format!("{directory}/{name}.txt"), &screen).unwrap();
            std::fs::write(format!("{directory}/{name}.raw"), self.raw()).unwrap();
        }
        (screen, self.raw())
    }
}

fn assert_no_bars(screen: &str) {
    for moving in [
        "⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏", "▕", "/s  ",
    ] {
        assert!(
            !screen.contains(moving),
            "`{moving}` is still in:\n{screen}"
        );
    }
}

#[test]
fn terminal_shows_a_run_from_banner_to_summary() {
    let mut session = Session::start("run", 100, &[]);
    let screen = session.expect("Type openbao-prod to confirm:");
    let target = "openbao in namespace openbao-prod, context prod-eu-central";
    assert!(screen.contains(target), "{screen}");
    assert!(screen.contains("once: never repeated without"), "{screen}");
    assert!(
        screen.contains("Estimated outage: about 1 min 35 s"),
        "{screen}"
    );
    assert_no_bars(&screen);
    session.type_in("openbao\r");
    session.expect("that is not openbao-prod; 2 attempts left");
    session.type_in("openbao-prdo\u{7f}\u{7f}od\r");
    session.expect_at_once(&["● outage 0.", "of about 1 min 35 s: clients are not served"]);
    session.expect_at_once(&["MiB of 48.0 MiB", " left", " entries"]);
    session.expect("2 of 3 voters, openbao-2 not voting yet");
    let (screen, raw) = session.end();
    assert_no_bars(&screen);
    assert!(raw.contains("\u{1b}[31m"), "colours are expected");
    assert!(!screen.contains("● outage 0."), "{screen}");
    assert!(
        raw.contains("no outage; the run needs no terminal"),
        "{raw}"
    );
    for text in [
        "the run needs no terminal",
        "not needed",
        "rewritten",
        "start raft  ",
        // The steps are folded.
        "already done",
        "1 check passed",
    ] {
        assert!(!screen.contains(text), "{screen}");
    }
    for text in [
        "outage ended after",
        "an audit device writes to a file",
        "openbao-2 was restarted by its probe",
        "0 missing, 0 unexplained",
        "openbao-2, each compared by its own snapshot",
    ] {
        assert!(screen.contains(text), "`{text}` is not in:\n{screen}");
    }
}

#[test]
fn resumed_run_shows_how_long_its_outage_has_lasted() {
    let (screen, raw) = Session::start("resume", 100, &[]).end();
    assert!(screen.contains("it has lasted 40.0 s so far"), "{screen}");
    assert!(raw.contains("● outage 40."), "{raw}");
    assert!(!raw.contains("no outage;"), "{raw}");
}

#[test]
fn no_color_removes_all_colours() {
    let mut session = Session::start("run", 100, &[("NO_COLOR", "1")]);
    session.expect("to confirm:");
    session.type_in("openbao-prod\r");
    let (screen, raw) = session.end();
    assert_no_bars(&screen);
    let colours = raw
        .split("\u{1b}[")
        .skip(1)
        .filter(|code| {
            code.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';')
                .starts_with('m')
        })
        .count();
    assert_eq!(colours, 0, "{raw:?}");
}

#[test]
fn terminal_of_forty_columns_shows_whole_words() {
    let mut session = Session::start("run", 40, &[]);
    session.expect("to confirm:");
    session.type_in("openbao-prod\r");
    session.expect("● outage");
    let (screen, _) = session.end();
    assert_no_bars(&screen);
    let words = screen.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("0 missing, 0 unexplained"), "{screen}");
    for line in [
        "      Seal the source, convert its data",
        "      and start the release on raft",
    ] {
        let is_whole = screen.lines().any(|shown| shown == line);
        assert!(is_whole, "no line `{line}` in:\n{screen}");
    }
}

#[test]
fn terminal_without_utf8_shows_only_ascii() {
    let mut session = Session::start("run", 100, &[("LANG", "C")]);
    session.expect("to confirm:");
    session.type_in("openbao-prod\r");
    let (_, raw) = session.end();
    assert!(raw.is_ascii(), "{raw:?}");
}

#[test]
fn outage_is_declined_after_three_wrong_names() {
    let mut session = Session::start("ask", 80, &[]);
    for left in ["2 attempts left", "1 attempt left"] {
        session.expect("to confirm:");
        session.type_in("openbao\r");
        session.expect(left);
    }
    session.type_in("openbao\r");
    let (screen, _) = session.end();
    assert!(
        screen.contains("not confirmed") && screen.contains("answer: Declined"),
        "{screen}"
    );
}

#[test]
fn ctrl_c_interrupts_and_ctrl_d_or_escape_declines_a_question() {
    for (key, answer) in [
        ("\u{3}", "answer: Interrupted"),
        ("\u{4}", "answer: Declined"),
        ("op\u{3}", "answer: Interrupted"),
        ("\u{1b}", "answer: Declined"),
    ] {
        let mut session = Session::start("ask", 80, &[]);
        session.expect("to confirm:");
        session.type_in(key);
        let (screen, _) = session.end();
        assert!(screen.contains(answer), "{screen}");
    }
}

#[test]
fn ctrl_c_is_an_answer_as_soon_as_its_question_shows() {
    let mut session = Session::start("eager", 80, &[]);
    for (question, answer) in [
        ("to confirm:", "answer: Interrupted"),
        ("s  stop", "choice: Some('s')"),
    ] {
        session.expect(question);
        session.type_in("\u{3}");
        session.expect(answer);
    }
    session.end();
}

#[test]
fn closed_view_says_that_the_run_continues_and_shows_no_failure() {
    let mut session = Session::start("watch", 100, &[]);
    session.expect("Switch the release");
    session.type_in("\u{3}");
    session.expect("the run continues while you choose");
    session.type_in("d");
    let (screen, _) = session.end();
    let closed = "view closed, the run continues:\n    `baoctl attach";
    assert!(screen.contains(closed), "{screen}");
    assert!(!screen.contains("✗"), "{screen}");
}

#[test]
fn yes_no_question_is_declined_by_default() {
    for (typed, answer) in [
        ("y\r", "answer: Approved"),
        ("\r", "answer: Declined"),
        ("what\rYES\r", "answer: Approved"),
    ] {
        let mut session = Session::start("yes-no", 80, &[]);
        session.expect("Continue? [y/N]");
        session.type_in(typed);
        let (screen, _) = session.end();
        assert!(screen.contains(answer), "{typed:?}:\n{screen}");
    }
}

#[test]
fn failure_shows_the_reason_the_changes_and_the_next_commands() {
    let session = Session::start("fail", 80, &[]);
    let (screen, _) = session.end();
    assert_no_bars(&screen);
    for text in [
        "1. move the clients",
        "error: step join: ",
        "changed: ",
        "next:    baoctl resume --journal",
        "or:      baoctl rollback",
    ] {
        assert!(screen.contains(text), "`{text}` is not in:\n{screen}");
    }
}

#[test]
fn dumb_terminal_shows_a_log_without_escape_codes() {
    let mut session = Session::start("run", 100, &[("TERM", "dumb")]);
    session.expect("to confirm:");
    session.type_in("openbao-prod\r");
    let (screen, raw) = session.end();
    assert!(screen.contains("step 3/4 apply (outage): "), "{screen}");
    assert!(!raw.contains('\u{1b}'), "{raw:?}");
}

#[test]
fn secret_is_not_shown_while_it_is_typed() {
    let mut session = Session::start("secret", 80, &[]);
    session.expect("Unseal share 1 of 3:");
    let modes = session.master.get_termios().unwrap().local_flags;
    assert!(modes.iter_names().all(|(name, _)| name != "ECHO"));
    session.type_in("hunter2\r");
    let (screen, raw) = session.end();
    assert!(screen.contains("answer: 7 characters"), "{screen}");
    assert!(!raw.contains("hunter2"), "{raw:?}");
}
