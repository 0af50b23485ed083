//! The `api_addr` of the servers, which is also the issuer of their identity tokens.

/// Whom an `api_addr` belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApiAddress {
    /// The server has none. The switch to Raft adds one.
    Missing,
    /// The server keeps it, and other members have their own. `None` if a variable has its text.
    Own(Option<String>),
    /// Each member has this one.
    Shared(String),
    /// It changes with each new pod.
    OfPod,
}

impl ApiAddress {
    /// Reads the address in the template of all pods, where `pod_name` stands for a pod's name.
    pub fn of_template(address: Option<String>, pod_name: &str) -> Self {
        let Some(address) = address else {
            return Self::Missing;
        };
        // Variables of the pod, templates of the server, and words that the chart replaces.
        if ["POD_IP", "HOST_IP", "{{"]
            .iter()
            .any(|it| address.contains(it))
        {
            Self::OfPod
        } else if [pod_name, "HOSTNAME"].iter().any(|it| address.contains(it)) {
            Self::Own(None)
        } else {
            Self::Shared(address)
        }
    }

    /// Returns its text, unless that is only known to the server.
    pub fn to_known(&self) -> Option<&str> {
        match self {
            Self::Own(Some(text)) | Self::Shared(text) if !text.contains(['$', '{']) => Some(text),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_in_a_template_is_shared_unless_it_names_the_pod() {
        let read = |it: &str| ApiAddress::of_template(Some(it.to_owned()), "{pod}");
        assert_eq!(read("http://$(POD_IP):8200"), ApiAddress::OfPod);
        assert_eq!(
            read("https://{pod}.openbao-internal"),
            ApiAddress::Own(None)
        );
        let in_namespace = "https://openbao.$(BAO_K8S_NAMESPACE)";
        assert_eq!(
            read(in_namespace),
            ApiAddress::Shared(in_namespace.to_owned())
        );
        assert_eq!(read(in_namespace).to_known(), None);
        assert_eq!(
            read("https://bao.test").to_known(),
            Some("https://bao.test")
        );
    }
}
