//! The people who use the console, each with connections of their own. Logins exist only in memory.

use crate::{
    Settings,
    pages::overview::{History, Looks},
    problem::{Problem, soon},
    sso::Session,
};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use hyper::StatusCode;
use klamm_client::{Login, Mechanism};
use klamm_http::client::Credentials;
use klamm_sdk::Cluster;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;

const IDLE_MAX: Duration = Duration::from_secs(8 * 3600);

/// A further login of a user ends their oldest one, so nobody can fill the memory or push others out.
const LOGINS_OF_USER_MAX: usize = 20;

/// A broker checks a password only when a connection opens. The console repeats the check after this time, so a new
/// password or a deleted user ends the login.
const CHECK_AFTER: Duration = Duration::from_secs(60);

pub enum Identity {
    /// The cluster has no authentication, or the person has not logged in yet.
    Anonymous,
    Password {
        mechanism: Mechanism,
        name: String,
        password: String,
    },
    SingleSignOn(Arc<Session>),
}

pub struct User {
    identity: Identity,
    pub cluster: Cluster,
    pub history: tokio::sync::Mutex<History>,
    pub looks: Looks,
    client: klamm_client::Settings,
    has_left: watch::Sender<bool>,
}

impl User {
    fn new(settings: &Settings, identity: Identity) -> Arc<Self> {
        let login = match &identity {
            Identity::Anonymous => None,
            Identity::Password { mechanism, name, password } => {
                Some(Login::password(*mechanism, name, password))
            }
            Identity::SingleSignOn(session) => Some(Login::bearer(session.clone())),
        };
        let client = klamm_client::Settings { login, ..settings.client.clone() };
        Arc::new(Self {
            identity,
            cluster: Cluster::new(settings.world.clone(), client.clone()),
            history: Default::default(),
            looks: Default::default(),
            client,
            has_left: watch::Sender::new(false),
        })
    }

    /// The name of the Kafka user.
    pub fn name(&self) -> Option<&str> {
        match &self.identity {
            Identity::Anonymous => None,
            Identity::Password { name, .. } => Some(name),
            Identity::SingleSignOn(session) => Some(&session.user),
        }
    }

    pub fn display_name(&self) -> Option<&str> {
        self.session().map(|session| session.display_name.as_str()).or(self.name())
    }

    pub fn session(&self) -> Option<&Session> {
        if let Identity::SingleSignOn(session) = &self.identity { Some(session) } else { None }
    }

    pub fn login(&self) -> Option<Login> {
        self.client.login.clone()
    }

    pub fn basic_credentials(&self) -> Option<Credentials> {
        let Identity::Password { name, password, .. } = &self.identity else { return None };
        Some(Credentials::Basic(format!("{name}:{password}")))
    }

    /// Returns the password or the current token, for a REST API.
    pub async fn credentials(&self) -> Result<Option<Credentials>, Problem> {
        match self.session() {
            Some(session) => Ok(Some(Credentials::Bearer(session.access_token().await?.expose().clone()))),
            None => Ok(self.basic_credentials()),
        }
    }

    /// Waits for the end of the login.
    pub async fn left(&self) {
        let _ = self.has_left.subscribe().wait_for(|has_left| *has_left).await;
    }

    async fn check(&self, settings: &Settings) -> Result<(), Problem> {
        Cluster::new(settings.world.clone(), self.client.clone()).metadata(Some(&[])).await?;
        Ok(())
    }
}

struct Entry {
    user: Arc<User>,
    used: Instant,
    checked: Instant,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.user.has_left.send_replace(true);
    }
}

pub struct Users {
    /// The user of all requests on a cluster without logins. On other clusters it serves only the login page.
    pub anonymous: Arc<User>,
    by_token: Mutex<HashMap<String, Entry>>,
}

impl Users {
    pub fn new(settings: &Settings) -> Self {
        Self { anonymous: User::new(settings, Identity::Anonymous), by_token: Mutex::default() }
    }

    /// Returns the token of the new login.
    pub async fn log_in(&self, settings: &Settings, identity: Identity) -> Result<String, Problem> {
        let user = User::new(settings, identity);
        user.check(settings).await?;
        let mut random = [0; 32];
        settings.world.entropy.fill(&mut random);
        let (token, now) = (BASE64_URL_SAFE_NO_PAD.encode(random), Instant::now());
        let mut all = self.by_token.lock();
        all.retain(|_, entry| entry.used.elapsed() < IDLE_MAX);
        let own: Vec<_> = all.iter().filter(|(_, entry)| entry.user.name() == user.name()).collect();
        let oldest =
            own.iter().min_by_key(|(_, entry)| entry.used).filter(|_| own.len() >= LOGINS_OF_USER_MAX);
        if let Some(oldest) = oldest.map(|(token, _)| (*token).clone()) {
            all.remove(&oldest);
        }
        all.insert(token.clone(), Entry { user, used: now, checked: now });
        Ok(token)
    }

    pub fn log_out(&self, token: &str) {
        self.by_token.lock().remove(token);
    }

    pub async fn find(&self, settings: &Settings, token: &str) -> Option<Arc<User>> {
        let (user, is_due) = self.touch(token)?;
        let checked = match user.session() {
            Some(session) => soon(session.access_token()).await.map(drop),
            None if is_due => soon(user.check(settings)).await,
            None => Ok(()),
        };
        if checked.is_err_and(|why| why.status == StatusCode::UNAUTHORIZED) {
            self.log_out(token);
            return None;
        }
        Some(user)
    }

    fn touch(&self, token: &str) -> Option<(Arc<User>, bool)> {
        let mut all = self.by_token.lock();
        let entry = all.get_mut(token).filter(|entry| entry.used.elapsed() < IDLE_MAX)?;
        let is_due = entry.checked.elapsed() > CHECK_AFTER;
        entry.used = Instant::now();
        if is_due {
            entry.checked = entry.used;
        }
        Some((entry.user.clone(), is_due))
    }
}
