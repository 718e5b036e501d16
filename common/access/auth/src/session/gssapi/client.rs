//! The login of this process with a Kerberos ticket.

use super::{KerberosError, NO_SECURITY_LAYER, credentials::Credentials};
use crate::session::options::Options;
use klamm_client::{ClientError, SaslChannel, SaslClient};
use klamm_security::Mechanism;
use klamm_settings::keys;
use klamm_types::{Bytes, Str};
use klamm_world::BoxFuture;
use libgssapi::{
    context::{ClientCtx, CtxFlags, SecurityContext as _},
    name::Name,
    oid::{GSS_MECH_KRB5, GSS_NT_HOSTBASED_SERVICE},
};
use std::sync::Arc;
use tokio::sync::Mutex;

#[derive(Debug)]
pub struct KerberosClient {
    /// Locked during requests to the KDC, so that a slow KDC blocks one thread only.
    credentials: Arc<Mutex<Credentials>>,
    service: Str,
}

impl KerberosClient {
    pub fn new(options: Options<'_>) -> Result<Self, String> {
        let (module, setting) = (options.optional_login_module()?, keys::SASL_KERBEROS_SERVICE_NAME.name);
        let service = module.option("serviceName").map(Str::from).or_else(|| options.get(setting));
        let service = service.ok_or_else(|| format!("{setting} is missing"))?;
        Ok(Self { credentials: Arc::new(Mutex::new(Credentials::of(&module))), service })
    }
}

impl SaslClient for KerberosClient {
    fn mechanism(&self) -> Mechanism {
        Mechanism::Gssapi
    }

    fn exchange<'a>(&'a self, channel: &'a mut SaslChannel<'_>) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let failed = |error: KerberosError| ClientError::Login(error.0);
            let (world, target) = (channel.world(), format!("{}@{}", self.service, channel.host()));
            let credentials = Arc::clone(&self.credentials).lock_owned().await;
            let (mut context, ticket) =
                world.blocking(move || start(&credentials, &target)).await.map_err(failed)?;
            let proof = channel.send(ticket).await?;
            let confirmation = step(&mut context, Some(&proof)).map_err(failed)?;
            let offer = channel.send(confirmation).await?;
            let choice = choose_layer(&mut context, &offer).map_err(failed)?;
            channel.send(choice).await.map(drop)
        })
    }
}

fn start(credentials: &Credentials, target: &str) -> Result<(ClientCtx, Bytes), KerberosError> {
    let target = Name::new(target.as_bytes(), Some(GSS_NT_HOSTBASED_SERVICE))?;
    let flags = CtxFlags::GSS_C_MUTUAL_FLAG | CtxFlags::GSS_C_INTEG_FLAG;
    let mut context = ClientCtx::new(Some(credentials.for_client()?), target, flags, Some(GSS_MECH_KRB5));
    let ticket = step(&mut context, None)?;
    Ok((context, ticket))
}

fn step(context: &mut ClientCtx, message: Option<&[u8]>) -> Result<Bytes, KerberosError> {
    Ok(context.step(message, None)?.map(|answer| Bytes::copy_from_slice(&answer)).unwrap_or_default())
}

fn choose_layer(context: &mut ClientCtx, offer: &[u8]) -> Result<Bytes, KerberosError> {
    if context.unwrap(offer)?.first().is_none_or(|layers| layers & NO_SECURITY_LAYER[0] == 0) {
        return Err("the broker requires a security layer of SASL".into());
    }
    Ok(Bytes::copy_from_slice(&context.wrap(false, &NO_SECURITY_LAYER)?))
}
