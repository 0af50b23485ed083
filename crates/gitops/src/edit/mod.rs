//! Computes the edits of a repository. Each part has a file of its own:
//!
//! | File | Changes |
//! |---|---|
//! | `raft` | the release's values: Raft in place of the old storage |
//! | `include` | nothing: it says how Terraform, helmfile and other tools get those values |
//! | `settings` | the values of a release on Raft: another version or seal |
//! | `reads` | the values of `--consistent-reads` |
//! | `obstacles` | nothing: it refuses or names values that suit a single server only |
//! | `vault` | nothing: it refuses a release of HashiCorp Vault |
//! | `scripts`, `hook`, `background` | unseal hooks, which retry |
//! | `unsealers` | nothing: it names scripts and objects that unseal one member |
//! | `nodes` | nothing: it names a cluster with fewer nodes than members |
//! | `leader_label` | nothing: it names a version whose leader no Service selects |
//! | `replicas` | the number of replicas, and a policy that exempts single ones |
//! | `budget` | a disruption budget of the repository's own |
//! | `failure_policy` | what k3s does after a failed upgrade |
//! | `outdated` | nothing: it names comments that become untrue |
//! | `network`, `firewall` | policies and node firewalls between the members |
//! | `clients`, `routes` | addresses of clients |
//! | `identities` | nothing: it knows the addresses that are audiences or issuers, and stay |
//! | `indirect` | nothing: it names addresses that are built from a variable |
//! | `certificate` | names in the certificate of the servers |
//! | `first_member` | addresses of Jobs that initialise |
//! | `jobs` | an annotation that lets changed Jobs be replaced |
//! | `monitoring` | an alert on the audit volumes |
//! | `alerts` | values that scrape each member, with alerts |

mod alerts;
pub mod background;
pub mod budget;
pub mod certificate;
pub mod clients;
pub mod failure_policy;
pub mod firewall;
pub mod first_member;
pub mod hook;
pub mod identities;
pub mod include;
pub mod indirect;
pub mod jobs;
pub mod leader_label;
pub mod members;
pub mod monitoring;
pub mod network;
pub mod new_seal;
pub mod nodes;
pub mod obstacles;
pub mod outdated;
pub mod raft;
mod reads;
pub mod replicas;
pub mod routes;
pub mod scripts;
pub mod settings;
pub mod unsealers;
pub mod vault;
