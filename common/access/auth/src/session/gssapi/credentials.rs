//! The Kerberos credentials that the options of Java's `Krb5LoginModule` name.

use super::KerberosError;
use klamm_security::jaas::LoginModule;
use libgssapi::{
    credential::Cred,
    error::{Error, MajorFlags},
    oid::{GSS_MECH_KRB5, GSS_NT_KRB5_PRINCIPAL, Oid},
};
use libgssapi_sys as sys;
use std::{
    ffi::{CStr, CString},
    ptr::null_mut,
};

/// An absent option selects the library's default, such as the keytab in `KRB5_KTNAME` or the tickets of `kinit`.
#[derive(Clone, Debug)]
pub struct Credentials {
    principal: Option<String>,
    keytab: Option<String>,
    ticket_cache: Option<String>,
}

impl Credentials {
    pub fn of(module: &LoginModule) -> Self {
        let option = |name| module.option(name).map(str::to_owned);
        let path = |text: String| text.strip_prefix("file:").unwrap_or(&text).to_owned();
        Self {
            principal: option("principal").filter(|name| name != "*"),
            keytab: option("keyTab").filter(|_| module.flag("useKeyTab")).map(path),
            ticket_cache: option("ticketCache").filter(|_| module.flag("useTicketCache")),
        }
    }

    pub fn for_server(&self) -> Result<Cred, KerberosError> {
        self.acquire(sys::GSS_C_ACCEPT, &[(c"keytab", self.keytab.as_deref())])
    }

    /// With a keytab, the library gets and renews tickets itself. They stay in the memory of this process.
    pub fn for_client(&self) -> Result<Cred, KerberosError> {
        let memory = self
            .keytab
            .as_ref()
            .map(|keytab| format!("MEMORY:{keytab} {}", self.principal.as_deref().unwrap_or_default()));
        let cache = memory.as_deref().or(self.ticket_cache.as_deref());
        self.acquire(sys::GSS_C_INITIATE, &[(c"client_keytab", self.keytab.as_deref()), (c"ccache", cache)])
    }

    #[expect(unsafe_code, reason = "libgssapi has no function that takes the name of a keytab")]
    fn acquire(&self, usage: u32, places: &[(&CStr, Option<&str>)]) -> Result<Cred, KerberosError> {
        let places =
            places.iter().filter_map(|(key, value)| Some(CString::new((*value)?).map(|value| (*key, value))));
        let places = places.collect::<Result<Vec<_>, _>>()?;
        let mut elements: Vec<_> = places
            .iter()
            .map(|(key, value)| sys::gss_key_value_element_desc { key: key.as_ptr(), value: value.as_ptr() })
            .collect();
        let store =
            sys::gss_key_value_set_desc { count: elements.len() as u32, elements: elements.as_mut_ptr() };
        let (mut kerberos, mut name_type) = (descriptor(&GSS_MECH_KRB5), descriptor(&GSS_NT_KRB5_PRINCIPAL));
        let mut mechanisms = sys::gss_OID_set_desc { count: 1, elements: &raw mut kerberos };
        let (mut minor, mut name, mut credential) = (0, null_mut(), null_mut());
        if let Some(principal) = &self.principal {
            let mut text =
                sys::gss_buffer_desc { length: principal.len(), value: principal.as_ptr().cast_mut().cast() };
            // SAFETY: all pointers are valid during the call, and the library only reads the text and the type
            check(unsafe { sys::gss_import_name(&mut minor, &mut text, &mut name_type, &mut name) }, minor)?;
        }
        // SAFETY: the inputs are valid during the call, which copies them. The name and the last two outputs may be null. The name is not
        // used after its release, and `Cred` becomes the only owner of the credential.
        unsafe {
            let major = sys::gss_acquire_cred_from(
                &mut minor,
                name,
                sys::_GSS_C_INDEFINITE,
                &mut mechanisms,
                usage.cast_signed(),
                &store,
                &mut credential,
                null_mut(),
                null_mut(),
            );
            let result = check(major, minor);
            sys::gss_release_name(&mut minor, &mut name);
            result.map(|()| Cred::from_c(credential))
        }
    }
}

fn descriptor(oid: &'static Oid<'static>) -> sys::gss_OID_desc {
    sys::gss_OID_desc { length: oid.len() as u32, elements: oid.as_ptr().cast_mut().cast() }
}

fn check(major: u32, minor: u32) -> Result<(), KerberosError> {
    if major == sys::GSS_S_COMPLETE {
        Ok(())
    } else {
        Err(Error { major: MajorFlags::from_bits_retain(major), minor }.into())
    }
}
