//! The names of a member, as its variables give them.

/// Variables with the Raft node id.
pub const NODE_ID: [&str; 2] = ["BAO_RAFT_NODE_ID", "VAULT_RAFT_NODE_ID"];

/// Returns the host name in an address; `None` for an IP.
pub fn named_host(address: &str) -> Option<String> {
    let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
    let host = rest.split(['/', ':']).next()?;
    let named =
        !host.is_empty() && !host.contains(['[', '$']) && host.parse::<std::net::IpAddr>().is_err();
    named.then(|| host.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ip_address_is_no_host_name() {
        for address in [
            "http://127.0.0.1:8200",
            "https://$(POD_IP):8200",
            "http://[::1]:1",
        ] {
            assert_eq!(named_host(address), None, "{address}");
        }
        assert_eq!(named_host("https://a.b:8200/x").as_deref(), Some("a.b"));
    }
}
