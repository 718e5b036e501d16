//! The credentials with which this process authenticates: as a node at other nodes, or as a client.

use super::{
    oauth::OAuthClient,
    options::{JAAS, Options, parse_mechanism},
};
use klamm_client::Login;
use klamm_security::Mechanism;
use klamm_settings::{Layers, Settings, elements, keys};
use klamm_types::Str;
use parking_lot::Mutex;

/// Reads the credentials of a client.
///
/// # Errors
/// The reason, without the password.
pub fn parse_login(mechanism: Mechanism, options: Options<'_>) -> Result<Login, String> {
    match mechanism {
        Mechanism::Plain | Mechanism::Scram(_) => password_login(mechanism, options),
        #[cfg(feature = "gssapi")]
        Mechanism::Gssapi => super::gssapi::KerberosClient::new(options).map(Login::new),
        #[cfg(not(feature = "gssapi"))]
        Mechanism::Gssapi => Err(super::options::NO_GSSAPI.to_owned()),
        Mechanism::OAuthBearer => OAuthClient::new(options).map(Login::new),
    }
}

fn password_login(mechanism: Mechanism, options: Options<'_>) -> Result<Login, String> {
    let module = options.login_module()?;
    let option =
        |name: &str| module.option(name).ok_or_else(|| options.error(JAAS, format!("{name} is missing")));
    let (user, password) = (option("username")?, option("password")?);
    Ok(match mechanism {
        Mechanism::Scram(scram) if module.flag("tokenauth") => Login::delegation_token(scram, user, password),
        _ => Login::password(mechanism, user, password),
    })
}

/// The credentials of this node for one listener of the other nodes.
pub struct NodeLogin {
    listener: Str,
    mechanism: Result<Mechanism, String>,
    /// An error matters only when there is another node.
    of_file: Result<Login, String>,
    /// A dynamic `sasl.jaas.config`, and its credentials.
    dynamic: Mutex<Option<(Str, Login)>>,
}

impl NodeLogin {
    pub fn new(settings: &Settings, listener: &str) -> Self {
        let controllers = settings.read(keys::CONTROLLER_LISTENER_NAMES);
        let setting = match elements(&controllers).any(|name| name == listener) {
            true => keys::SASL_MECHANISM_CONTROLLER_PROTOCOL,
            false => keys::SASL_MECHANISM_INTER_BROKER_PROTOCOL,
        };
        let mechanism = parse_mechanism(setting.name, &settings.read(setting));
        let layers = settings.layers();
        let of_file = mechanism
            .clone()
            .and_then(|mechanism| parse_login(mechanism, Options::Listener { layers, listener, mechanism }));
        Self { listener: Str::from(listener), mechanism, of_file, dynamic: Mutex::default() }
    }

    pub fn of_file(&self) -> Result<&Login, &String> {
        self.of_file.as_ref()
    }

    pub fn dynamic(&self) -> Option<Login> {
        self.dynamic.lock().as_ref().map(|(_, login)| login.clone())
    }

    /// Applies changed dynamic settings.
    pub fn update(&self, settings: &Settings, layers: Layers<'_>) {
        let Ok(mechanism) = self.mechanism else { return };
        let [file, options] = [settings.layers(), layers].map(|layers| Options::Listener {
            layers,
            listener: &self.listener,
            mechanism,
        });
        let line = options.get(JAAS).filter(|line| Some(line) != file.get(JAAS).as_ref());
        let mut dynamic = self.dynamic.lock();
        if line.as_ref() != dynamic.as_ref().map(|(line, _)| line) {
            *dynamic = line.and_then(|line| {
                let login = parse_login(mechanism, options);
                let warn = |error: &String| tracing::warn!(%error, "this node logs in with the credentials of its file");
                Some((line, login.inspect_err(warn).ok()?))
            });
        }
    }
}
