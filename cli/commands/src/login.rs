//! `klamm login` and `klamm logout`.

use crate::{
    connection::{StoredLogin, read_properties},
    output, profiles,
};
use anyhow::Context;
use clap::Args;

#[derive(Args)]
pub struct Arguments {
    /// Profile with klamm.oidc.issuer.url and klamm.oidc.client.id [env: KLAMM_PROFILE] [default: the current one]
    #[arg(long, value_name = "PROFILE", value_parser = profiles::parse_name)]
    profile: Option<String>,
}

impl Arguments {
    fn open(self) -> anyhow::Result<StoredLogin> {
        let variable = std::env::var("KLAMM_PROFILE").ok().filter(|name| !name.is_empty());
        let name = self.profile.or(variable).or_else(profiles::current);
        let name =
            name.context("no profile is in use; `klamm profiles add` saves one, and --profile names it")?;

        profiles::check_exists(&name)?;
        StoredLogin::new(&name, &read_properties(&profiles::file(&name))?)
            .with_context(|| format!("profile {name}"))
    }
}

pub async fn log_in(arguments: Arguments) -> anyhow::Result<()> {
    let login = arguments.open()?;
    let code = login.provider.request_device_code().await?;
    output::progress(output::escape(&format!(
        "Open {} and confirm the code {}",
        code.url(),
        code.user_code()
    )));

    let tokens = login.provider.wait_for_confirmation(&code).await?;
    let lock = login.lock().await?;
    login.write(&lock, &tokens)?;

    if !tokens.is_renewable() {
        output::progress("warning: the token cannot be renewed; add offline_access to klamm.oidc.scope");
    }
    let name = tokens.display_name().map(|name| format!(" as {name}")).unwrap_or_default();
    output::line(format_args!("logged in to {}{}", login.profile, output::escape(&name)))
}

pub async fn log_out(arguments: Arguments) -> anyhow::Result<()> {
    let login = arguments.open()?;
    let _lock = login.lock().await?;
    let tokens = login.read()?;
    profiles::delete_tokens(&login.profile)?;

    if let Some(tokens) = tokens {
        let failed =
            "the tokens are deleted here but not revoked, so end the session in your account at the provider";
        login.provider.revoke(&tokens).await.context(failed)?;
    }
    output::line(format_args!("logged out of {}", login.profile))
}
