//! A program at a real terminal of 100 by 24.

use std::io::{Read, Write};
use std::num::NonZeroU16;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use portable_pty::{Child, CommandBuilder, MasterPty, PtyPair, PtySize, native_pty_system};

pub const ROWS: u16 = 24;
const COLUMNS: u16 = 100;
/// Longest time until something appears on a busy machine.
const LIMIT: Duration = Duration::from_mins(10);

pub const ESCAPE: &str = "\u{1b}";
pub const CTRL_C: &str = "\u{3}";

pub struct Session {
    pub child: Box<dyn Child + Send + Sync>,
    writer: Box<dyn Write + Send>,
    text: Arc<Mutex<Vec<u8>>>,
    pub master: Box<dyn MasterPty + Send>,
}

pub fn open_terminal() -> PtyPair {
    let size = PtySize {
        rows: ROWS,
        cols: COLUMNS,
        pixel_width: 0,
        pixel_height: 0,
    };
    native_pty_system().openpty(size).unwrap()
}

impl Session {
    pub fn spawn(command: CommandBuilder) -> Self {
        let pair = open_terminal();
        let reader = pair.master.try_clone_reader().unwrap();
        let session = Self::unread(command, pair);
        session.read(reader);
        session
    }

    /// Starts a command at a terminal that is not read.
    pub fn unread(mut command: CommandBuilder, pair: PtyPair) -> Self {
        command.env("TERM", "xterm-256color");
        command.env("NO_COLOR", "1");
        command.env("LC_ALL", "C.UTF-8");
        let child = pair.slave.spawn_command(command).unwrap();
        drop(pair.slave);
        Self {
            child,
            writer: pair.master.take_writer().unwrap(),
            text: Arc::default(),
            master: pair.master,
        }
    }

    pub fn read(&self, mut reader: Box<dyn Read + Send>) {
        let into = Arc::clone(&self.text);
        std::thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(read @ 1..) = reader.read(&mut buffer) {
                into.lock().unwrap().extend_from_slice(&buffer[..read]);
            }
        });
    }

    /// Returns all that was written, with the moving lines.
    pub fn output(&self) -> String {
        String::from_utf8_lossy(&self.text.lock().unwrap()).into_owned()
    }

    /// Returns the lines that the terminal shows, and those that it has scrolled away.
    pub fn transcript(&self) -> String {
        let size = [1000, COLUMNS].map(|it| NonZeroU16::new(it).unwrap());
        let mut parser = vt100::Parser::new(size[0], size[1], 0);
        parser.process(&self.text.lock().unwrap());
        let rows = parser.screen().rows(0, COLUMNS);
        let rows: Vec<String> = rows.map(|it| it.trim_end().to_owned()).collect();
        rows.join("\n").trim_end().to_owned()
    }

    /// Returns the transcript of a command that has ended, once its last output is read.
    pub fn transcript_at_end(&self) -> String {
        let start = Instant::now();
        while Arc::strong_count(&self.text) > 1 && start.elapsed().as_secs() < 5 {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.transcript()
    }

    /// Waits for text after the first `from` bytes, and returns its end.
    #[track_caller]
    pub fn expect(&self, from: usize, words: &str) -> usize {
        let (start, mut has_ended) = (Instant::now(), None);
        loop {
            let output = self.output();
            if let Some(offset) = output.get(from..).and_then(|rest| rest.find(words)) {
                return from + offset + words.len();
            }
            // The reader holds the other reference, until the last process has closed the terminal.
            if Arc::strong_count(&self.text) == 1 && !output.is_empty() {
                has_ended.get_or_insert_with(Instant::now);
            }
            let may_come = has_ended.is_none_or(|it| it.elapsed().as_secs() < 1);
            assert!(
                may_come && start.elapsed() < LIMIT,
                "no `{words}` in:\n{}",
                self.transcript()
            );
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    pub fn answer(&mut self, line: &str) {
        self.press(&format!("{line}\r"));
    }

    pub fn press(&mut self, key: &str) {
        self.writer.write_all(key.as_bytes()).unwrap();
        self.writer.flush().unwrap();
    }

    /// Waits for a question after the first `from` bytes, and answers it. Returns the question's end.
    #[track_caller]
    pub fn reply(&mut self, from: usize, question: &str, line: &str) -> usize {
        let at = self.expect(from, question);
        self.answer(line);
        at
    }

    /// Waits for a menu after the first `from` bytes, and chooses the entry that begins with this text.
    #[track_caller]
    pub fn choose(&mut self, from: usize, title: &str, entry: &str) -> usize {
        let mut at = self.expect(from, title);
        for _ in 0..ROWS {
            let start = self.expect(at, "  > ");
            at = self.expect(start, "\n");
            if self.output()[start..].starts_with(entry) {
                self.press("\r");
                return self.expect(at, &format!("{title} {}", entry.trim_end()));
            }
            self.press("j");
        }
        panic!("no `{entry}` in:\n{}", self.transcript());
    }

    /// Answers each question of `migrate-raft --config`, and waits for its result. Returns the result's end.
    #[track_caller]
    pub fn answer_offline_migration(&mut self, share: &str) -> usize {
        let at = self.choose(0, "Where are the keys?", "type them now");
        let at = self.reply(at, "unseal share 1", share);
        let at = self.reply(at, "unseal share 2", "");
        let at = self.reply(at, "[y/N]", "y");
        self.expect(at, "your keys open the data")
    }

    /// Asserts that the lines from the last one with `first` to the next with `last` fit on a screen. Returns them.
    #[track_caller]
    pub fn assert_fits(&self, first: &str, last: &str) -> String {
        let transcript = self.transcript();
        let lines: Vec<&str> = transcript.lines().collect();
        let start = lines.iter().rposition(|it| it.contains(first));
        let lines = &lines[start.unwrap_or_else(|| panic!("no `{first}` in:\n{transcript}"))..];
        let end = lines.iter().position(|it| it.contains(last));
        let lines = &lines[..=end.unwrap_or_else(|| panic!("no `{last}` in:\n{transcript}"))];
        let screen = lines.join("\n");
        assert!(
            lines.len() <= ROWS.into(),
            "{} lines:\n{screen}",
            lines.len()
        );
        screen
    }

    pub fn end(&mut self) -> u32 {
        self.child.wait().unwrap().exit_code()
    }
}
