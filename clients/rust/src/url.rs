//! Parses `envelopedb://user:password@host1,host2/bucket`.
//!
//! No error quotes a part of the URL: in a malformed one, any part may be the password.

use std::fmt;
use std::net::Ipv6Addr;

use crate::{Error, Result};

const DEFAULT_PORT: u16 = 9001;

#[derive(Clone, Debug, PartialEq)]
pub struct Address {
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

#[derive(Debug, Default, PartialEq)]
pub struct TlsFiles {
    pub ca: Option<String>,
    pub cert: Option<String>,
    pub key: Option<String>,
}

pub struct Url {
    pub addresses: Vec<Address>,
    pub user: String,
    pub password: Option<Vec<u8>>,
    /// Empty for `default`.
    pub bucket: String,
    pub tls: Option<TlsFiles>,
}

impl Url {
    pub fn parse(url: &str) -> Result<Self> {
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let tls = match scheme.to_ascii_lowercase().as_str() {
            "envelopedbs" => Some(parse_files(query)?),
            "envelopedb" if query.is_empty() => None,
            "envelopedb" => return Err(bad("has parameters, but there are only those of TLS, for envelopedbs://")),
            _ => return Err(bad("must begin with envelopedb:// or envelopedbs://")),
        };
        let (authority, bucket) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.contains(['/', '@']) || url.contains('#') {
            return Err(bad("has a /, @ or # that must be percent-encoded"));
        }
        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (user, password) = match login.split_once(':') {
            Some((user, password)) => (user, Some(decode(password)?)),
            None => (login, None),
        };
        let addresses = hosts.split(',').map(parse_address).collect::<Result<_>>()?;
        Ok(Self { addresses, user: decode_text(user)?, password, bucket: decode_text(bucket)?, tls })
    }
}

fn bad(problem: &str) -> Error {
    Error::invalid(format!("the URL {problem}"))
}

fn parse_address(text: &str) -> Result<Address> {
    let is_name = |host: &str| !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    let (host, port) = match text.strip_prefix('[') {
        Some(rest) => rest.split_once(']').filter(|(host, _)| host.parse::<Ipv6Addr>().is_ok()),
        None => Some(text.split_at(text.find(':').unwrap_or(text.len()))).filter(|(host, _)| is_name(host)),
    }
    .ok_or_else(|| bad("has a missing or malformed host"))?;
    let port = match port.strip_prefix(':') {
        Some(digits) if !digits.starts_with('+') => digits.parse().ok().filter(|&port| port != 0),
        _ => port.is_empty().then_some(DEFAULT_PORT),
    }
    .ok_or_else(|| bad("has a port that is not a number from 1 to 65535"))?;
    Ok(Address { host: host.to_owned(), port })
}

fn parse_files(query: &str) -> Result<TlsFiles> {
    let mut files = TlsFiles::default();
    for parameter in query.split_terminator('&') {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let file = match name {
            "ca" => &mut files.ca,
            "cert" => &mut files.cert,
            "key" => &mut files.key,
            _ => return Err(bad("has an unknown parameter; the known ones are ca, cert and key")),
        };
        if value.is_empty() || file.replace(decode_text(value)?).is_some() {
            return Err(bad("has a parameter that is empty or repeated"));
        }
    }
    if files.cert.is_some() != files.key.is_some() {
        return Err(bad("must have both cert and key, or neither"));
    }
    Ok(files)
}

fn decode(text: &str) -> Result<Vec<u8>> {
    let mut bytes = text.bytes();
    let mut decoded = Vec::new();
    while let Some(byte) = bytes.next() {
        let mut digit = || {
            let digit = bytes.next().and_then(|digit| char::from(digit).to_digit(16));
            digit.ok_or_else(|| bad("has a % without two hexadecimal digits"))
        };
        decoded.push(if byte == b'%' { (digit()? * 16 + digit()?) as u8 } else { byte });
    }
    Ok(decoded)
}

fn decode_text(text: &str) -> Result<String> {
    String::from_utf8(decode(text)?).map_err(|_| bad("has a user, bucket or file name that is not UTF-8"))
}
