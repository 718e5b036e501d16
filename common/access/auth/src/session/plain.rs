//! The users of PLAIN on a listener. They follow the dynamic settings and the SCRAM credentials in the metadata.

use super::Accounts;
use super::{
    options::{JAAS, Options},
    revocation::has_scram_user,
    workers::Workers,
};
use klamm_security::{
    AuthenticationError,
    jaas::LoginModule,
    plain::{Message, SCRAM, Users},
};
use klamm_types::Str;
use parking_lot::Mutex;
use std::sync::Arc;

pub(super) struct PlainServer {
    listener: Str,
    /// The full name of the setting with the users.
    setting: String,
    /// The `sasl.jaas.config` of the last login, and its users.
    users: Mutex<(Option<Str>, Arc<Users>)>,
}

impl PlainServer {
    pub fn new(listener: &str, options: Options<'_>) -> Result<Self, String> {
        let line = options.get(JAAS).ok_or_else(|| {
            format!(
                "PLAIN has no users: set {} to org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME=\"PASSWORD\";",
                options.full_name(JAAS)
            )
        })?;
        let setting = options.full_name(JAAS);
        let users = read_users(&setting, Some(&line))?;
        Ok(Self { listener: Str::from(listener), setting, users: Mutex::new((Some(line), users)) })
    }

    /// Returns the name of the user.
    pub async fn authenticate(
        &self,
        accounts: &dyn Accounts,
        workers: &Workers,
        message: &[u8],
    ) -> Result<String, AuthenticationError> {
        let message = Message::parse(message)?;
        let users = self.users(accounts).map_err(AuthenticationError::private)?;
        if !users.needs_credential(&message.user) {
            return users.authenticate(&message).map(|()| message.user);
        }
        let user = Str::from(message.user.as_str());
        let credential = accounts.scram_credential(&user, SCRAM);
        workers.run(move || message.authenticate_with(credential.as_deref()).map(|()| message.user)).await
    }

    pub fn knows(&self, accounts: &dyn Accounts, user: &str) -> bool {
        self.users(accounts).is_ok_and(|users| users.has_password(user))
            || accounts.scram_credential(&user.into(), SCRAM).is_some()
    }

    /// A setting that cannot be read is no proof of a deletion.
    pub fn has_user(&self, accounts: &dyn Accounts, user: &Str) -> bool {
        let Ok(users) = self.users(accounts) else { return true };
        users.has_password(user) || (users.needs_credential(user) && has_scram_user(accounts, user))
    }

    fn users(&self, accounts: &dyn Accounts) -> Result<Arc<Users>, String> {
        let line = accounts.plain_users(&self.listener).filter(|line| !line.is_empty());
        let mut users = self.users.lock();
        if users.0 != line {
            *users = (line.clone(), read_users(&self.setting, line.as_deref())?);
        }
        Ok(Arc::clone(&users.1))
    }
}

fn read_users(setting: &str, line: Option<&str>) -> Result<Arc<Users>, String> {
    let line = line.ok_or_else(|| format!("{setting} is missing"))?;
    let module = LoginModule::parse(line).map_err(|error| format!("{setting}: {error}"))?;
    Users::from_login_module(&module).map(Arc::new).map_err(|error| format!("{setting}: {error}"))
}
