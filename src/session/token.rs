//! Chooses between the token among the keys and that of the operator's shell.

use std::sync::Arc;

use secrecy::ExposeSecret;

use super::RunSession;
use baoctl_bao::CliToken;
use baoctl_core::event::Fanout;

impl RunSession {
    /// Lets the shell's token replace one among the keys that the source refuses.
    ///
    /// The root token of `init` stays in people's files after it was revoked.
    pub(crate) async fn replace_refused_token(&mut self) {
        let ctx = self.create_context(Arc::new(Fanout::default())).of_source();
        let Some(other) = &mut self.options.cli_token else {
            return;
        };
        ctx.observe_auto_seal().await;
        let node = ctx.first().and_then(|first| ctx.node(&first));
        let (Ok(keys), Ok(node)) = (ctx.find_stored_keys().await, node) else {
            return;
        };
        if !keys.has_token() || keys.token.expose_secret() == other.secret().expose_secret() {
            return;
        }
        let answer = node.lookup_self(&keys.token).await;
        if answer.is_err_and(|it| it.status() == Some(403))
            && node.lookup_self(other.secret()).await.is_ok()
        {
            other.replaces = Some(CliToken::fingerprint(&keys.token));
        }
    }

    /// Says where the shares come from, and the token if that is elsewhere.
    pub(super) async fn describe_keys(&self) -> String {
        let (options, target) = (&self.options, &self.target);
        let shares = match (
            &options.inputs.keys_flag,
            &options.inputs.keys_file,
            &target.kubernetes,
        ) {
            (Some(flag), ..) => format!("given with {flag}"),
            (None, Some(file), _) => file.display().to_string(),
            (None, None, Some(platform)) => format!("Secret {}", platform.unseal_secret()),
            (None, None, None) if target.platform.is_offline() => "none".to_owned(),
            (None, None, None) => "the work directory".to_owned(),
        };
        let ctx = self.create_context(Arc::new(Fanout::default()));
        ctx.observe_auto_seal().await;
        let shares = match ctx.auto_seal() {
            Some(seal) => match ctx.find_stored_keys().await {
                Ok(keys) if keys.has_token() => {
                    format!("the `{}` seal; a token: {shares}", seal.kind)
                }
                _ => format!("the `{}` seal", seal.kind),
            },
            None => shares,
        };
        match ctx.find_token_origin().await {
            Some(origin) => format!("{shares}; the token of {origin}"),
            None => shares,
        }
    }
}
