//! The users of PLAIN on a listener. They follow the dynamic settings and the SCRAM credentials in the metadata.

use super::{
    options::{JAAS, Options},
    workers::Workers,
};
use crate::broker::Broker;
use klamm_security::{
    AuthenticationError, Mechanism,
    plain::{Message, SCRAM, Users},
};
use klamm_types::Str;
use std::sync::{Arc, Mutex, PoisonError};

pub(super) struct PlainServer {
    listener: Str,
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
        Ok(Self { listener: Str::from(listener), users: Mutex::new((Some(line), read_users(options)?)) })
    }

    /// Returns the name of the user.
    pub async fn authenticate(
        &self,
        broker: &Broker,
        workers: &Workers,
        message: &[u8],
    ) -> Result<String, AuthenticationError> {
        let message = Message::parse(message)?;
        let users = self.users(broker).map_err(AuthenticationError::private)?;
        if !users.needs_credential(&message.user) {
            return users.authenticate(&message).map(|()| message.user);
        }
        let user = Str::from(message.user.as_str());
        let credential = broker.metadata.image().security().scram_credential(&user, SCRAM).cloned();
        workers.run(move || message.authenticate_with(credential.as_deref()).map(|()| message.user)).await
    }

    fn users(&self, broker: &Broker) -> Result<Arc<Users>, String> {
        let image = broker.metadata.image();
        let layers = image.layers(broker.node.id, broker.node.settings.values());
        let options = Options::Listener { layers, listener: &self.listener, mechanism: Mechanism::Plain };
        let line = options.get(JAAS);
        let mut users = self.users.lock().unwrap_or_else(PoisonError::into_inner);
        if users.0 != line {
            *users = (line, read_users(options)?);
        }
        Ok(Arc::clone(&users.1))
    }
}

fn read_users(options: Options<'_>) -> Result<Arc<Users>, String> {
    Users::from_login_module(&options.login_module()?)
        .map(Arc::new)
        .map_err(|error| options.error(JAAS, error))
}
