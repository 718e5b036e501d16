//! The users of a broker: they are in its metadata and its settings.

use super::Broker;
use klamm_auth::session::{Accounts, TokenLogin};
use klamm_metadata::decide::{TokenRules, token_lifetime};
use klamm_security::{Mechanism, scram};
use klamm_types::Str;
use klamm_world::World;
use std::sync::Arc;

impl Accounts for Broker {
    fn world(&self) -> &World {
        &self.node.world
    }

    fn scram_credential(&self, user: &Str, mechanism: scram::Mechanism) -> Option<Arc<scram::Credential>> {
        self.metadata.image().security().scram_credential(user, mechanism).cloned()
    }

    fn delegation_token(&self, id: &Str) -> Result<TokenLogin, &'static str> {
        let rules =
            TokenRules::of(&self.node.settings).map_err(|_| "delegation.token.secret.key is not set")?;
        let image = self.metadata.image();
        let token = image.security().token(id).ok_or("there is no such delegation token")?;
        let lifetime = token_lifetime(token, self.node.world.clock.system_time())
            .ok_or("the delegation token has expired")?;
        Ok(TokenLogin { owner: token.owner.clone(), lifetime, key: rules.key })
    }

    fn plain_users(&self, listener: &str) -> Option<Str> {
        let image = self.metadata.image();
        let layers = image.layers(self.node.id, self.node.settings.values());
        layers.mechanism_value(listener, Mechanism::Plain.name(), "sasl.jaas.config")
    }

    fn count_failed_login(&self) {
        self.node.metrics.failed_logins.inc();
    }
}
