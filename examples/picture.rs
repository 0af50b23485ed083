//! Draws the end of a real rehearsal as an SVG, for the README: `make picture`.
//!
//! The arguments are the program `baoctl` and the file to write.

use std::error::Error;
use std::fmt::Write as _;
use std::io::Read as _;
use std::path::Path;

use portable_pty::{CommandBuilder, PtySize, native_pty_system};
use vt100::{Color, Screen};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const COLUMNS: u16 = 100;
const ROWS: u16 = 34;
/// Width and height of a character, in pixels.
const CELL: (u16, u16) = (8, 17);
const TEXT: &str = "#d0d4da";
/// Black, red, green, yellow, blue, magenta, cyan and white.
const PALETTE: [&str; 8] = [
    "#6e7681", "#ff7b72", "#56d364", "#e3b341", "#79c0ff", "#d2a8ff", "#56d4dd", TEXT,
];

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [program, out] = &arguments[..] else {
        return Err("usage: picture BAOCTL FILE".into());
    };
    let mut terminal = vt100::Parser::new(ROWS.try_into()?, COLUMNS.try_into()?, 0);
    terminal.process(rehearse(Path::new(program))?.as_bytes());
    Ok(std::fs::write(out, draw(terminal.screen())?)?)
}

/// Returns all that a rehearsal writes to a terminal, with paths relative to its directory.
fn rehearse(program: &Path) -> Result<String> {
    let directory = tempfile::tempdir()?;
    let terminal = native_pty_system().openpty(PtySize {
        rows: ROWS,
        cols: COLUMNS,
        ..PtySize::default()
    })?;
    let mut command = CommandBuilder::new(program.canonicalize()?);
    command.arg("rehearse");
    command.cwd(directory.path());
    command.env("TERM", "xterm-256color");
    command.env("LC_ALL", "C.UTF-8");
    command.env_remove("NO_COLOR");
    let mut child = terminal.slave.spawn_command(command)?;
    drop(terminal.slave);
    let mut output = String::new();
    terminal
        .master
        .try_clone_reader()?
        .read_to_string(&mut output)?;
    if !child.wait()?.success() {
        return Err(output.into());
    }
    let prefix = format!("{}/", directory.path().canonicalize()?.display());
    Ok(output.replace(&prefix, ""))
}

fn draw(screen: &Screen) -> Result<String> {
    let (width, height) = ((COLUMNS + 2) * CELL.0, (ROWS + 1) * CELL.1);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" \
         font-family=\"monospace\" font-size=\"13\" xml:space=\"preserve\">\n\
         <rect width=\"100%\" height=\"100%\" rx=\"6\" fill=\"#161b22\"/>\n"
    );
    for row in 0..ROWS {
        let cells = (0..COLUMNS).filter_map(|column| Some((column, screen.cell(row, column)?)));
        let cells: Vec<_> = cells
            .filter(|it| !it.1.contents().trim().is_empty())
            .collect();
        let style = |cell: &vt100::Cell| (cell.fgcolor(), cell.bold(), cell.dim());
        // Each word has its own place, so that the columns are right in every font.
        for word in cells.chunk_by(|a, b| a.0 + 1 == b.0 && style(a.1) == style(b.1)) {
            let (column, first) = word[0];
            let (x, y) = ((column + 1) * CELL.0, (row + 1) * CELL.1 + 4);
            let fill = match style(first) {
                (Color::Idx(index), ..) => PALETTE[usize::from(index % 8)],
                (_, _, true) => "#8b949e",
                _ => TEXT,
            };
            let weight = if first.bold() {
                " font-weight=\"bold\""
            } else {
                ""
            };
            let text: String = word.iter().map(|it| it.1.contents()).collect();
            let text = text.replace('&', "&amp;").replace('<', "&lt;");
            write!(
                svg,
                "<text x=\"{x}\" y=\"{y}\" fill=\"{fill}\"{weight}>{text}</text>"
            )?;
        }
        svg.push('\n');
    }
    Ok(svg + "</svg>\n")
}
