//! What a case has measured.

use std::fmt;

/// Figures of a case, in seconds.
#[derive(Default, Clone, Copy)]
pub struct Figures {
    /// Outage by the journal: from the seal to the first active node.
    pub outage: Option<f64>,
    /// Longest time between two acknowledged writes through the Service.
    pub client: Option<f64>,
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |it: Option<f64>| it.map_or("-".to_owned(), |it| format!("{it:.1} s"));
        let (outage, client) = (seconds(self.outage), seconds(self.client));
        write!(f, "outage: {outage}; for a client: {client}")
    }
}
