//! The names by which the rest of the platform knows the trial, and the way around its refusals.

/// The variable from which OpenBao's images take a configuration.
pub(super) const INLINE_VARIABLE: &str = "BAO_LOCAL_CONFIG";
/// The end of each refusal that `--config` would cure.
pub const WAY_BESIDE_DATA: &str = "stop the server, and run `baoctl migrate-raft --config FILE` beside its data, as \
                                   `baoctl docs containers` shows";

/// The beginning of the names of trial units and containers.
pub(super) const TRIAL_PREFIX: &str = "baoctl-trial-";
/// The variable that lets the trial run the server's program alone.
pub(super) const PLAIN_TRIAL: &str = "BAOCTL_PLAIN_TRIAL";
/// The directory of a trial container with its socket and its temporary files.
pub(super) const OWN_DIRECTORY: &str = "/baoctl-trial";

/// True if the operator has switched the trial of the real unit or container off.
pub(super) fn is_plain_trial() -> bool {
    std::env::var_os(PLAIN_TRIAL).is_some_and(|it| it == "1")
}
